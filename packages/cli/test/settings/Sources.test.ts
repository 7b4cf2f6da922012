import { CliFailure, EXIT_USAGE } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { listenersOf } from "@chronik-effect/server/config/Listeners.ts"
import { defaultNodeConfig } from "@chronik-effect/server/config/NodeConfig.ts"
import * as Result from "effect/Result"
import { describe, expect, it } from "vitest"
import { resolveSettings, type SourceInput } from "../../src/settings/Sources.ts"

interface Given {
  readonly flags?: Record<string, string | ReadonlyArray<string>>
  readonly env?: Record<string, string>
  readonly file?: string
}

const input = ({ flags = {}, env = {}, file }: Given): SourceInput => ({
  flags: new Map(
    Object.entries(file === undefined ? flags : { config: "chronik.toml", ...flags }).map(([name, value]) => [
      name,
      typeof value === "string" ? [value] : value
    ])
  ),
  env,
  readFile: () => {
    if (file === undefined) throw Object.assign(new Error("gone"), { code: "ENOENT" })
    return file
  }
})

const values = (given: Given) => resolveSettings(input(given)).values
const message = (given: Given): string => {
  try {
    resolveSettings(input(given))
  } catch (error) {
    if (!(error instanceof CliFailure)) throw error
    expect(error.exitCode).toBe(EXIT_USAGE)
    expect(error.message).not.toContain("\n")
    return error.message
  }
  throw new Error("it was accepted")
}

describe("precedence", () => {
  it("is the default if nothing is set", () => {
    expect(values({})).toEqual(defaultNodeConfig)
  })

  it("prefers a flag to a variable, and a variable to the file", () => {
    const file = 'kafka-port = 1\nhost = "file"\ndata-dir = "/file"\n[broker]\nlog.retention.ms = "1ms"\n'
    const env = { CHRONIK_KAFKA_PORT: "2", CHRONIK_HOST: "env", CHRONIK_BROKER_LOG_RETENTION_MS: "2ms" }
    const settled = values({ file, env, flags: { "kafka-port": "3", set: ["log.retention.ms=3ms"] } })
    expect(settled).toMatchObject({ kafkaPort: 3, host: "env", dataDir: "/file" })
    expect(settled.broker.get("log.retention.ms")).toBe("3")
    expect(values({ file, env }).broker.get("log.retention.ms")).toBe("2")
  })

  it("lets a higher-priority source override or reset the durability", () => {
    expect(values({ file: "ephemeral = true" }).durability).toBe("ephemeral")
    expect(values({ file: "ephemeral = true", flags: { "unsafe-no-fsync": "true" } }).durability).toBe(
      "unsafe-no-fsync"
    )
    expect(values({ file: "ephemeral = true", flags: { ephemeral: "false" } }).durability).toBe("durable")
    expect(values({ env: { CHRONIK_UNSAFE_NO_FSYNC: "1" }, flags: { ephemeral: "false" } }).durability).toBe(
      "unsafe-no-fsync"
    )
  })

  it("reads default-partitions as Kafka's num.partitions, from any source", () => {
    const both = values({ env: { CHRONIK_BROKER_NUM_PARTITIONS: "2" }, flags: { "default-partitions": "4" } })
    expect(both.broker.get("num.partitions")).toBe("4")
    expect(values({ flags: { set: ["num.partitions=5"] } }).broker.get("num.partitions")).toBe("5")
  })

  it("also reads the file name from the variable", () => {
    expect(
      resolveSettings({ flags: new Map(), env: { CHRONIK_CONFIG: "x" }, readFile: () => "node-id = 7" }).values.nodeId
    ).toBe(7)
  })
})

describe("user input", () => {
  const file = (content: string | Uint8Array, path = "server.properties") =>
    resolveSettings({ flags: new Map([["config", [path]]]), env: {}, readFile: () => content })
  const inBroker = (name: string, text: string) => values({ flags: { set: [`${name}=${text}`] } }).broker.get(name)

  it.each([
    ["log.retention.ms", "7d", "604800000"],
    ["log.retention.ms", "1.5h", "5400000"],
    ["log.retention.hours", "7d", "168"],
    ["log.segment.bytes", "1GB", "1073741824"],
    ["log.segment.bytes", "64 MiB", "67108864"],
    ["log.retention.ms", "-1", "-1"]
  ])("%s = %s", (name, text, plain) => expect(inBroker(name, text)).toBe(plain))

  it("rejects an amount with the wrong kind of unit, and quotes it", () => {
    expect(message({ flags: { set: ["log.segment.bytes=7d"] } })).toContain("7d")
    expect(message({ flags: { set: ["num.partitions=2k"] } })).toContain("2k")
  })

  it("expands ~ to the home directory in every source", () => {
    expect(values({ env: { HOME: "/home/ada", CHRONIK_DATA_DIR: "~/data" } }).dataDir).toBe("/home/ada/data")
    expect(values({ env: { HOME: "/home/ada" }, flags: { "data-dir": "~ada" } }).dataDir).toBe("~ada")
  })

  it("treats an empty variable as unset", () => {
    const env = { CHRONIK_KAFKA_PORT: "", CHRONIK_APPLY: "", CHRONIK_BROKER_LOG_RETENTION_MS: " " }
    expect(values({ env })).toEqual(defaultNodeConfig)
  })

  it("ignores the variables that Kubernetes injects for a Service, but reads the container's own", () => {
    const of = (service: string) => ({
      [`${service}_SERVICE_HOST`]: "198.51.100.7",
      [`${service}_SERVICE_PORT`]: "9092",
      [`${service}_SERVICE_PORT_KAFKA`]: "9092",
      [`${service}_PORT`]: "tcp://198.51.100.7:9092",
      [`${service}_PORT_9092_TCP`]: "tcp://198.51.100.7:9092",
      [`${service}_PORT_9092_TCP_ADDR`]: "198.51.100.7"
    })
    for (const service of ["CHRONIK", "CHRONIK_KAFKA", "CHRONIK_BROKER", "CHRONIK_BROKER_METRICS"]) {
      expect(resolveSettings(input({ env: of(service) }))).toMatchObject({ values: defaultNodeConfig, warnings: [] })
    }
    expect(values({ env: { ...of("CHRONIK_KAFKA"), CHRONIK_KAFKA_PORT: "19092" } }).kafkaPort).toBe(19_092)
  })

  const KAFKAS = [
    "# The id of the broker",
    "node.id=3",
    "process.roles=broker,controller",
    "listeners=PLAINTEXT://:19092,CONTROLLER://:9093",
    "controller.listener.names=CONTROLLER",
    "advertised.listeners=PLAINTEXT://kafka.example.com:19092",
    "log.dirs=/var/lib/\\",
    "    kafka",
    "log.retention.hours=24",
    "quorum.of.nobody=1"
  ].join("\n")

  it("reads Kafka's server.properties, and lists the inapplicable keys once", () => {
    const { values: read, warnings, origins } = file(KAFKAS)
    expect(read).toMatchObject({
      nodeId: 3,
      host: "0.0.0.0",
      kafkaPort: 19_092,
      advertised: { host: "kafka.example.com", port: 19_092 },
      dataDir: "/var/lib/kafka"
    })
    expect(read.broker.get("log.retention.hours")).toBe("24")
    expect(warnings).toHaveLength(1)
    expect(warnings[0]).toContain("quorum.of.nobody")
    expect(origins.get("kafka-port")).toBe("server.properties")
    expect(file(KAFKAS, "kafka.conf").values.nodeId).toBe(3)
    expect(file("broker.id=4\nlog.retention.hours=2", "numbers.conf").values.nodeId).toBe(4)
  })

  it.each([
    ["principal.builder.class=com.example.Builder", "cannot load"],
    ["ssl.keystore.type=PKCS11", "PEM, PKCS12, JKS"],
    ["log.dirs=/a,/b", "several directories"],
    ["authorizer.class.name=x", "must be one of"]
  ])("rejects %s instead of ignoring it", (line, expected) => {
    expect(() => file(line)).toThrow(expected)
  })

  const SEVERAL = [
    "advertised.listeners=INSIDE://kafka:9092,OUTSIDE://localhost:29092",
    "listeners=INSIDE://:9092,OUTSIDE://:29092,CONTROLLER://:9093",
    "listener.security.protocol.map=INSIDE:PLAINTEXT,OUTSIDE:PLAINTEXT,CONTROLLER:PLAINTEXT",
    "controller.listener.names=CONTROLLER"
  ].join("\n")
  const INSIDE = {
    name: "INSIDE",
    host: "0.0.0.0",
    port: 9_092,
    protocol: "PLAINTEXT",
    advertised: { host: "kafka", port: 9_092 }
  }
  const OUTSIDE = { ...INSIDE, name: "OUTSIDE", port: 29_092, advertised: { host: "localhost", port: 29_092 } }

  it("accepts several listeners through Kafka's keys or the short form", () => {
    const { values: read } = file(SEVERAL)
    expect(Result.getOrThrow(listenersOf(read, read.broker))).toEqual([INSIDE, OUTSIDE])
    const inside = "inside=0.0.0.0:9092,advertised=kafka:9092"
    const outside = "OUTSIDE://:29092,advertised=localhost:29092"
    expect(values({ flags: { listener: [inside, outside] } }).listeners).toEqual([INSIDE, OUTSIDE])
    expect(values({ env: { CHRONIK_LISTENER: `${inside},${outside}` }, file: "kafka-port = 1" }).listeners).toEqual([
      INSIDE,
      OUTSIDE
    ])
    const over = values({ flags: { config: "server.properties", listener: [outside] }, file: SEVERAL })
    expect(Result.getOrThrow(listenersOf(over, over.broker))).toEqual([OUTSIDE])
  })

  it("reads a file as editors save it, and rejects other encodings by name", () => {
    const text = 'host = "0.0.0.0" # für alle\n'
    const utf16 = new Uint8Array(Buffer.from(`\ufeff${text}`, "utf16le"))
    const saved = [
      new TextEncoder().encode(text),
      new TextEncoder().encode(`\ufeff${text}`),
      utf16,
      utf16.slice().map(swapped(utf16))
    ]
    for (const bytes of saved) expect(file(bytes, "x.toml").values.host).toBe("0.0.0.0")
    expect(() => file(new Uint8Array(Buffer.from(`x = 1\n${text}`, "latin1")), "x.toml")).toThrow(
      "not valid UTF-8 (line 2)"
    )
    expect(() => file(new Uint8Array(Buffer.from("node-id = 1", "utf16le")), "x.toml")).toThrow("byte-order mark")
    expect(file(text.replaceAll("\n", "\r\n"), "x.toml").values.host).toBe("0.0.0.0")
  })
})

/** The other byte order. */
const swapped = (bytes: Uint8Array) => (_: number, i: number) => bytes[i ^ 1]!

describe("addresses", () => {
  it.each([
    ["broker.example.com", { host: "broker.example.com" }],
    ["broker:19092", { host: "broker", port: 19_092 }],
    ["[::1]:9092", { host: "::1", port: 9_092 }],
    ["[fe80::1]", { host: "fe80::1" }]
  ])("%s", (text, advertised) => {
    expect(values({ flags: { "advertised-addr": text } }).advertised).toEqual(advertised)
  })
})

describe("each problem is reported in one message", () => {
  it.each<[string, Given, string]>([
    [
      "a port that is none",
      { flags: { "kafka-port": "70000" } },
      '--kafka-port must be a port (an integer from 0 to 65535), but is "70000"'
    ],
    ["a variable", { env: { CHRONIK_KAFKA_PORT: "x" } }, "The variable CHRONIK_KAFKA_PORT"],
    ["an address", { flags: { "advertised-addr": "http://x" } }, "must be a host name or an IP address"],
    ["a choice", { flags: { "log-format": "jsn" } }, 'one of pretty, json, logfmt, but is "jsn". Did you mean "json"?'],
    ["two modes", { flags: { ephemeral: "true", "unsafe-no-fsync": "true" } }, "mutually exclusive"],
    ["two modes in a file", { file: "ephemeral = true\nunsafe-no-fsync = true" }, "mutually exclusive"],
    ["broken TOML", { file: 'kafka-port = 1\nhost = "x\n' }, "is not valid TOML: line 2"],
    [
      "an unknown key",
      { file: "host = 'x'\nkafka-prt = 1" },
      'unknown key "kafka-prt" (line 2). Did you mean "kafka-port"?'
    ],
    ["an unknown key far from all", { file: "zebra = 1" }, "Known keys: data-dir"],
    [
      "a wrong value in a file",
      { file: "kafka-port = 'x'" },
      '"kafka-port" in chronik.toml (line 1) must be a port (an integer from 0 to 65535), but is "x"'
    ],
    ["a table for a value", { file: "[kafka-port]\nx = 1" }, "must be a single value"],
    ["no file", { flags: { config: "nowhere.toml" } }, "Cannot read the configuration file nowhere.toml: no such file"],
    ["an unknown broker config", { flags: { set: ["log.retenton.ms=1"] } }, 'Did you mean "log.retention.ms"?'],
    [
      "a topic's config",
      { flags: { set: ["file.delete.delay.ms=1"] } },
      'The broker-wide default is "log.segment.delete.delay.ms"'
    ],
    ["a broker config out of bounds", { flags: { set: ["num.partitions=0"] } }, "num.partitions"],
    ["a broker config of ours", { flags: { set: ["log.dirs=/x"] } }, "use --data-dir instead"],
    [
      "one address and several",
      { flags: { listener: ["a=:1"], "advertised-addr": "x" } },
      "--advertised-addr applies only to the default listener"
    ],
    [
      "the same by Kafka's keys",
      { flags: { set: ["listeners=PLAINTEXT://:1"], "kafka-port": "2" } },
      "--kafka-port applies only to the default listener"
    ],
    ["a listener without a port", { flags: { listener: ["inside=kafka"] } }, "a name and an address"],
    ["two listeners of one name", { flags: { listener: ["a=:1", "a=:2"] } }, "Two listeners are named A"],
    ["a listener without a protocol", { flags: { set: ["listeners=A://:1"] } }, "has no protocol: add A:PLAINTEXT"],
    [
      "an address for nobody",
      { flags: { set: ["advertised.listeners=A://x:1"] } },
      "advertised.listeners contains A, but there is no such listener"
    ],
    ["a secret for all to see", { flags: { set: ["sasl.jaas.config=x"] } }, "Put it in the --config file"],
    ["a pair that is none", { flags: { set: ["log.retention.ms"] } }, "the form name=value"]
  ])("%s", (_name, given, expected) => {
    expect(message(given)).toContain(expected)
  })

  it("warns of a variable that looks like a typo, and ignores others", () => {
    const { warnings } = resolveSettings(
      input({ env: { CHRONIK_KAFKA_PROT: "1", CHRONIK_METRICS_KEY: "k", CHRONIK_SERVICE_HOST: "10.0.0.1", PATH: "x" } })
    )
    expect(warnings).toEqual([
      "The variable CHRONIK_KAFKA_PROT is unknown and is ignored. Did you mean CHRONIK_KAFKA_PORT?",
      "The variable CHRONIK_METRICS_KEY is unknown and is ignored. Did you mean CHRONIK_METRICS_KEY_FILE?"
    ])
  })

  it("does not take the login variables of other commands for typos", () => {
    const names = [
      "USER",
      "PASSWORD_FILE",
      "TLS_CA",
      "COMMAND_CONFIG",
      "SCHEMA_REGISTRY_PASSWORD_FILE",
      "SCHEMA_REGISTRY_TOKEN_FILE"
    ]
    const env = Object.fromEntries(names.map((name) => [`CHRONIK_${name}`, "x"]))
    expect(resolveSettings(input({ env })).warnings).toEqual([])
  })
})

describe("the admin port", () => {
  const admin = (flags: Record<string, string>, key = "sesame\n") =>
    resolveSettings({ ...input({ flags }), readFile: () => key }).values.admin
  const rejection = (flags: Record<string, string>, key?: string) => {
    try {
      return JSON.stringify(admin(flags, key))
    } catch (error) {
      return (error as CliFailure).message
    }
  }

  it("is left to the node's default, moved, or closed", () => {
    expect(admin({})).toBeUndefined()
    expect(admin({ "admin-port": "0" })).toEqual({ host: "127.0.0.1", port: 0, exactly: true })
    expect(admin({ "admin-port": "off" })).toBe("off")
    expect(rejection({ "admin-port": "99999" })).toMatch(/admin-port.*off or a port/)
  })

  it("reads its keys, which must differ", () => {
    expect(rejection({ "admin-key-file": "a", "metrics-key-file": "b" })).toContain("is the admin key")
    expect(rejection({ "admin-port": "off", "metrics-key-file": "b" })).toContain("needs the admin port")
    const key = new TextEncoder().encode("sesame")
    expect(admin({ "metrics-key-file": "key" })).toMatchObject({ metricsKey: key })
    expect(admin({ "admin-host": "0.0.0.0", "admin-key-file": "key" })).toMatchObject({ port: 9094, key })
  })

  it.each(["\n", "two words", "two\nlines", "schlüssel"])("rejects %j as a token, without showing it", (text) => {
    const message = rejection({ "admin-key-file": "key" }, text)
    expect(message).toContain("must be one line")
    if (text !== "\n") expect(message).not.toContain(text)
  })
})
