/** biome-ignore-all lint/suspicious/noTemplateCurlyInString: Compose has the same syntax. */
import { resolve } from "node:path"
import { describe, expect, it } from "vitest"
import { parse } from "../../../src/args/Command.ts"
import { ROOT } from "../../../src/Commands.ts"
import { interpolate, parseEnvFile } from "../../../src/commands/run/Interpolation.ts"
import { type Plan, planOf } from "../../../src/commands/run/Plan.ts"
import { commandEnv, rejectOtherBrokers } from "../../../src/commands/run/Variables.ts"

type Texts = Readonly<Record<string, string>>

const plan = (flags: string, files: Texts = {}, env: Texts = {}): Promise<Plan> =>
  planOf(parse(ROOT, `run ${flags} true`.split(/ +/)), env, (path) => {
    for (const [name, text] of Object.entries(files)) if (resolve(name) === resolve(path)) return text
    throw Object.assign(new Error(path), { code: "ENOENT" })
  })

const compose = (services: string, flags = "", files: Texts = {}, env: Texts = {}): Promise<Plan> =>
  plan(`--compose /p/c.yml ${flags}`, { "/p/c.yml": `services:\n  ${services}`, ...files }, env)

const listenersOf = ({ nodes }: Plan): string =>
  nodes.map(({ listeners = [] }) => listeners.map(({ name, port }) => `${name}:${port}`).join()).join(" ")

const configsOf = ({ nodes }: Plan): Texts => Object.fromEntries(nodes[0]!.broker)

it.each(["--strict -- npm test -- --help", "--strict npm test -- --help"])("finds the command in %s", (line) => {
  expect(parse(ROOT, ["run", ...line.split(" ")])).toMatchObject({
    arguments: ["npm", "test", "--", "--help"],
    help: false
  })
})

it.each(["--strict true -- npm test", "--schema-registry false npm test"])("does not run the value in %s", (line) => {
  expect(() => parse(ROOT, ["run", ...line.split(" ")])).toThrow("is a switch")
})

it("names an override file that is not read, and accepts any line ending", async () => {
  const files = { "/p/c.override.yml": "services:\r  k:\r    ports: [2:9092]" }
  const warningsOf = async (flags: string) =>
    (await compose("k: { image: kafka, ports: [1:9092] }", flags, files)).warnings
  expect(await warningsOf("")).toEqual([expect.stringContaining("add --compose /p/c.override.yml")])
  expect(await warningsOf("--compose /p/c.override.yml")).toEqual([])
})

it("uses free ports on loopback, whatever is set for serve", async () => {
  const env = {
    CHRONIK_KAFKA_PORT: "9092",
    CHRONIK_HOST: "0.0.0.0",
    CHRONIK_DATA_DIR: "d",
    CHRONIK_BROKER_NUM_PARTITIONS: "2"
  }
  const planned = await plan("--schema-registry", {}, env)
  expect(planned.nodes).toMatchObject([
    { host: "127.0.0.1", kafkaPort: 0, admin: { port: 0 }, durability: "ephemeral" }
  ])
  expect(configsOf(planned)).toMatchObject({ "schema.registry.port": "0", "num.partitions": "2" })
  expect(planned.warnings).toEqual(['CHRONIK_KAFKA_PORT has no effect on "run". Use --kafka-port.'])
  expect([...(await plan("--kafka-port 1 --schema-registry-port 2")).fixedPorts.keys()]).toEqual([1, 2])
})

it("replaces or reports inherited addresses", () => {
  const inherited = {
    KAFKA_BROKERS: "prod:9092",
    KAFKA_HOST: "prod",
    APP_KAFKA_SEEDS: "prod:9092",
    SCHEMA_REGISTRY_URL: "https://user:secret@prod",
    TEST_KAFKA_URL: "localhost:1",
    KAFKA_TOPIC: "orders",
    USE_KAFKA: "true"
  }
  const { env, warnings } = commandEnv(inherited, { brokers: ["localhost:1", "localhost:2"], admin: "a:3" }, [1, 2])
  expect(env).toMatchObject({
    KAFKA_BROKERS: "localhost:1,localhost:2",
    KAFKA_BROKER: "localhost:1",
    KAFKA_HOST: "localhost",
    KAFKA_PORT: "1"
  })
  expect(warnings).toEqual([
    expect.stringContaining("replaced for the command: KAFKA_BROKERS, KAFKA_HOST."),
    expect.stringContaining("another broker or registry: APP_KAFKA_SEEDS, SCHEMA_REGISTRY_URL.")
  ])
})

describe("a variable with a broker's address", () => {
  it.each([
    ["ORDERS_KAFKA_BROKERS", "localhost:1,prod:9092"],
    ["APP_KAFKA_URL", "kafka+ssl://user:secret@10.0.0.1:9093"],
    ["APP_BOOTSTRAP_SERVERS", "[2001:db8::1]:9092"]
  ])("stops the command: %s=%s", (name, value) => {
    expect(() => rejectOtherBrokers({ [name]: value }, [], false)).toThrow(`these variables: ${name}. `)
    expect(() => rejectOtherBrokers({}, [[".env", { [name]: value }]], false)).toThrow(`${name} in .env. `)
  })

  it.each([
    ["KAFKA_BROKERS", "prod:9092"],
    ["APP_KAFKA_BROKERS", "localhost:9092,[::1]:9092,host.docker.internal:9092"],
    ["KAFKA_ZOOKEEPER_CONNECT", "zookeeper:2181"],
    ["KAFKA_CONNECT_URL", "http://connect:8083"],
    ["IMAGE_KAFKA", "kafka:4"],
    ["MQTT_BROKERS", "prod:1883"]
  ])("does not stop it: %s=%s", (name, value) => {
    expect(() => rejectOtherBrokers({ [name]: value }, [], false)).not.toThrow()
  })

  it("does not stop it if it is overridden, or names a container of the Compose file", () => {
    const file = (path: string, value: string) => [path, { APP_KAFKA_BROKERS: value }] as const
    const remote = file(".env", "kafka.example.com:9092")
    expect(() => rejectOtherBrokers({ APP_KAFKA_BROKERS: "" }, [remote], false)).not.toThrow()
    expect(() => rejectOtherBrokers({}, [remote, file(".env.test", "localhost:1")], false)).not.toThrow()
    expect(() => rejectOtherBrokers({}, [file(".env", "kafka:9092")], true)).not.toThrow()
    expect(() => rejectOtherBrokers({}, [remote], true)).toThrow("on another host")
  })
})

it("interpolates as Compose does", () => {
  const unset = new Set<string>()
  const text = "$A ${A}b $$A ${E:-d} ${E-d} ${U:-${V:-$A}} ${A:+y} ${E:+y} $U 5$"
  expect(interpolate(text, { A: "$E", E: "" }, unset)).toBe("$E $Eb $A d  $E y   5$")
  expect([...unset]).toEqual(["U"])
})

it("prefers the shell's variables to the earlier lines of a file", () => {
  expect(parseEnvFile("A=file\nB=file\nC=$A $B", { A: "shell" }, new Set()).C).toBe("shell file")
})

describe("--compose", () => {
  const TWO = "KAFKA_ADVERTISED_LISTENERS: 'IN://kafka:9092,OUT://localhost:29092'"
  const member = (port: number, quorum = "z:2181") =>
    `k${port}: { image: a/kafka, ports: [${port}:9092], environment: { KAFKA_ZOOKEEPER_CONNECT: "${quorum}", KAFKA_DEFAULT_REPLICATION_FACTOR: 2 } }\n  `

  it.each([
    ["image: apache/kafka:4, ports: [19092:9092]", "PLAINTEXT:19092"],
    ["image: apache/kafka, ports: [{ target: 9092, published: 7 }]", "PLAINTEXT:7"],
    ["image: apache/kafka, ports: ['[::]:10-12:9091-9093/tcp']", "PLAINTEXT:11"],
    ["image: apache/kafka, ports: [9092]", "PLAINTEXT:0"],
    ["image: apache/kafka, network_mode: host", "PLAINTEXT:9092"],
    [`build: ., ports: [9092:9092, 29092:29092], environment: { ${TWO} }`, "OUT:29092,IN:9092"],
    [`build: ., ports: [29092:29092], environment: { ${TWO} }`, "OUT:29092,IN:0"],
    [
      "ports: [5:9094], environment: ['KAFKA_CFG_LISTENERS=C://:9093,E://:9094', KAFKA_CFG_CONTROLLER_LISTENER_NAMES=C]",
      "E:5"
    ],
    ["ports: [5:2], command: [redpanda, start, '--kafka-addr in://0.0.0.0:1,out://0.0.0.0:2']", "OUT:5,IN:0"],
    ["ports: [5:2], command: 'kafka-server-start.sh --override listeners=$${L}', environment: [L=A://:2]", "A:5"]
  ])("listens where { %s } does", async (service, expected) => {
    const planned = await compose(`kafka: { ${service} }`)
    expect(listenersOf(planned)).toBe(expected)
    for (const { host, advertised } of planned.nodes[0]!.listeners!) {
      expect(`${host} ${advertised?.host}`).toMatch(/^127.0.0.1 (localhost|127.0.0.1)$/)
    }
  })

  it("merges anchors, bases, files of variables, later files and flags", async () => {
    const files = {
      "/p/.env": "export N=3 # three\r\nM='4'\n",
      "/p/base/b.yml": "services: { b: { image: a/kafka, env_file: k.env, ports: [1:9092] } }",
      "/p/base/k.env": 'KAFKA_BROKER_RACK="r$N"\nKAFKA_NUM_PARTITIONS=9',
      "/p/d.yml": "services: { kafka: { ports: !override [2:9092, 3:9092] } }"
    }
    const services = `app: { env_file: missing, environment: &shared { KAFKA_LOG_RETENTION_MS: 9223372036854775807 } }
  kafka:
    extends: { file: base/b.yml, service: b }
    environment:
      <<: [*shared]
      KAFKA_NUM_PARTITIONS: $M
      KAFKA_GROUP_MAX_SIZE:
      KAFKA_COMPRESSION_TYPE: gzip`
    const planned = await compose(services, "--compose /p/d.yml --set compression.type=lz4", files, {
      M: "5",
      KAFKA_GROUP_MAX_SIZE: "6"
    })
    expect(configsOf(planned)).toEqual({
      "broker.rack": "r3",
      "num.partitions": "5",
      "group.max.size": "6",
      "compression.type": "lz4",
      "log.retention.ms": "9223372036854775807"
    })
    expect(Object.fromEntries(planned.fixedPorts)).toEqual({ 2: 2, 3: 2 })
    expect(planned.warnings).toEqual(["These services are not started: app."])
  })

  it("reads mounted secrets and topics, but no data directory", async () => {
    const services = `registry: { image: confluentinc/cp-schema-registry, ports: [8982:8081] }
  kafka:
    volumes: [./secrets:/etc/kafka/secrets:ro, ./data:/data]
    ports: [1:1]
    environment:
      KAFKA_ADVERTISED_LISTENERS: SASL_SSL://localhost:1
      KAFKA_SSL_KEYSTORE_FILENAME: k.jks
      KAFKA_SSL_KEYSTORE_CREDENTIALS: password
      KAFKA_LOG_DIRS: /data
      KAFKA_CREATE_TOPICS: a:3:2,b:1:1:compact`
    const planned = await compose(services, "--topic c", { "/p/secrets/password": "secret\n" })
    expect(listenersOf(planned)).toBe("SASL_SSL:1,REGISTRY:0")
    expect(configsOf(planned)).toMatchObject({
      "ssl.keystore.location": resolve("/p/secrets/k.jks"),
      "ssl.keystore.password": "secret",
      "schema.registry.port": "8982"
    })
    expect(planned.nodes[0]!.dataDir).not.toContain("/data")
    expect(planned.options.topics).toMatchObject([
      { name: "a", partitions: 3, replicationFactor: 1 },
      { name: "b", config: { "cleanup.policy": "compact" } },
      { name: "c" }
    ])
  })

  it("accepts the security settings with which a ZooKeeper-based Kafka starts", async () => {
    const planned = await compose(`kafka:
    ports: [1:1]
    environment:
      - KAFKA_LISTENERS=SASL_PLAINTEXT://:1
      - KAFKA_AUTHORIZER_CLASS_NAME=kafka.security.authorizer.AclAuthorizer
      - KAFKA_SSL_ENABLED_MECHANISMS=PLAIN
      - KAFKA_OPTS=-Djava.security.auth.login.config=/generated.conf`)
    expect(configsOf(planned)).toEqual({ "authorizer.class.name": "standard" })
    expect(planned.warnings.join()).toMatch(/KAFKA_SSL_ENABLED_MECHANISMS has no effect.*cannot log in/)
  })

  it("starts all brokers of a cluster, or the named one", async () => {
    const services = `${member(1)}${member(2)}c: { image: a/kafka, environment: [KAFKA_PROCESS_ROLES=controller] }`
    expect(listenersOf(await compose(services, "--kafka-port 9"))).toBe("PLAINTEXT:9 PLAINTEXT:2")
    const single = await compose(services, "--service k2")
    expect([listenersOf(single), configsOf(single)]).toEqual(["PLAINTEXT:2", { "default.replication.factor": "1" }])
  })

  it.each([
    [member(1) + member(2, "y:2181"), "", "2 separate Kafka clusters. Choose one:\n  --service k1\n  --service k2"],
    [`${member(1)}db: {}`, "--service db", 'no Kafka service "db"'],
    ["db: { image: postgres }", "", "No Kafka service was found"],
    ["k: [", "", "not valid YAML"],
    ["k: { extends: k }", "", "extends itself"],
    ["k: { image: kafka, ports: ['${P:?}:1'] }", "", "The variable P must be set"],
    ["k: { image: kafka, env_file: e }", "", `${resolve("/p/e")}: no such file`],
    ["k: { environment: [KAFKA_LISTENERS=9092] }", "", "NAME://HOST:PORT"],
    ["k: { environment: [KAFKA_LISTENERS=SSL://:1, KAFKA_SSL_KEYSTORE_LOCATION=/k] }", "", "does not mount"]
  ])("rejects %s %s", (services, flags, message) => expect(compose(services, flags)).rejects.toThrow(message))
})
