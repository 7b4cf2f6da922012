/** A command keeps all of its input, or names what it rejects or ignores. Text from clients stays text. */
import { mkdtempSync, rmSync, truncateSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { startBroker } from "@chronik-effect/testkit/index.ts"
import { afterAll, describe, expect, it } from "vitest"
import { commandLine, type Printed } from "../../../../test/support/CommandLine.ts"
import { type Command, commandsOf } from "../../src/args/Command.ts"
import { ROOT } from "../../src/Commands.ts"
import { signedCertificates } from "../../src/commands/cert/Cert.ts"
import { readCommandConfig } from "../../src/connect/CommandConfig.ts"

const [home, folder] = [process.cwd(), mkdtempSync(join(tmpdir(), "chronik-input-"))]
process.chdir(folder)
const broker = await startBroker({
  adminPort: 0,
  remoteControl: true,
  schemaRegistry: true,
  topics: [{ name: "t" }],
  config: { "authorizer.class.name": "standard", "super.users": "User:ANONYMOUS" }
})
afterAll(async () => {
  await broker.close()
  process.chdir(home)
  rmSync(folder, { recursive: true, force: true })
})

let files = 0
function file(content: string | Uint8Array): string {
  writeFileSync(`file${++files}`, content)
  return `file${files}`
}
const utf16 = (text: string): Buffer => Buffer.from(text, "utf16le")
const run = (line: string, ...more: ReadonlyArray<string>): Promise<Printed> =>
  commandLine(...line.split(" "), ...more, "-b", broker.bootstrap)

describe("produce", () => {
  it.each([
    [
      "-K : --tombstones",
      "\ufeffa:\r\nb:1\r\n",
      [
        ["a", null],
        ["b", "1"]
      ],
      /^$/
    ],
    ["-k a --tombstones", "\r\n", [["a", null]], /^$/],
    ["--json", '\ufeff\r\n{"value":"1"}\r\n', [[null, "1"]], /^$/],
    [
      "-K :",
      "a:1\nb:\r\n",
      [
        ["a", "1"],
        ["b", "\r"]
      ],
      /Line 2 .* carriage return/
    ],
    ["-K :", "a:1\rb:2", [["a", "1\rb:2"]], /carriage return/],
    ["-K :", Buffer.from("ä:1", "latin1"), [[undefined, "1"]], /not UTF-8/],
    ["-k a", "\ufeff1\r\n", [["a", "\ufeff1\r"]], /byte-order mark.*carriage return/s],
    ["-K :", utf16("\ufeffa:1\r\n"), [], /^error: .* UTF-16/],
    ["-K :", utf16("a:1\n"), [], /^error: .* UTF-16/],
    ["-k a", utf16("one\n").swap16(), [], /^error: .* UTF-16/],
    ["--json --tombstones", '{"key":"a","value":""}', [], /^error: --tombstones cannot be combined with --json/],
    ["--whole -K :", "a:1", [[null, "a:1"]], /--key-separator has no effect with --whole/],
    ["--json", '{"timestamp":-9007199254740991}\n{}', [], /INVALID_TIMESTAMP/]
  ])("%s reads input %#", async (flags, content, records, message) => {
    const name = file(content)
    await run(`topic create ${name}`)
    expect((await run(`produce ${name} -q -f ${name} ${flags}`)).stderr).toMatch(message)
    const lines = (await run(`consume ${name} --json`)).stdout.match(/.+/g) ?? []
    expect(lines.map((line) => JSON.parse(line)).map(({ key, value }) => [key, value])).toEqual(records)
  })

  it.each(["all", "1", "0"])("fits its batches to a small limit, with --acks %s", async (acks) => {
    const lines = Array.from({ length: 3_000 }, (_, i) => `${i}\n`).join("")
    const name = file(lines)
    await run(`topic create ${name} --config max.message.bytes=2000`)
    expect(await run(`produce ${name} -q -f ${name} -H a=b --acks ${acks}`)).toMatchObject({ code: 0, stderr: "" })
    await broker.topic(name).waitForRecords(3_000)
    expect((await run(`consume ${name}`)).stdout).toBe(lines)
  })

  it("splits two records that fit only alone", async () => {
    const lines = `${"a".repeat(1_500)}\n`.repeat(2)
    const name = file(lines)
    await run(`topic create ${name} --config max.message.bytes=2000`)
    expect(await run(`produce ${name} -f ${name}`)).toMatchObject({ code: 0 })
    expect((await run(`consume ${name}`)).stdout).toBe(lines)
  })

  it("fails at a single record above the limit", async () => {
    const name = file(`a\n${"b".repeat(3_000)}\nc\n`)
    await run(`topic create ${name} --config max.message.bytes=2000`)
    const { code, stderr } = await run(`produce ${name} -f ${name}`)
    expect([code, stderr]).toEqual([1, expect.stringMatching(/MESSAGE_TOO_LARGE.*may have been written, in part/s)])
    expect((await run(`consume ${name}`)).stdout).toBe("a\n")
  })

  it("says that records may have been written if it is interrupted before their acknowledgement", async () => {
    const name = file("a\nb\n")
    await run(`topic create ${name}`)
    const gate = broker.faults.on("Produce", { topic: name }).after().hold()
    const producing = run(`produce ${name} -f ${name}`)
    await gate.waitUntilHeld()
    process.emit("SIGINT")
    const { code, stderr } = await producing
    gate.open()
    expect([code, stderr]).toEqual([130, expect.stringContaining("The next 2 records may have been written")])
    expect((await run(`consume ${name}`)).stdout).toBe("a\nb\n")
  })

  it.each([
    ['{"timestamp":5}', "", /^warning: .* replaces the timestamps of the input.\n$/],
    ['{"partition":1}', " -p 0", /^warning: --partition has no effect on the records.*\n$/],
    ['{"partition":0}', " -p 0", /^$/]
  ])("says what it does not keep of %s%s", async (line, flags, warning) => {
    const name = file(`${line}\n${line}`)
    await run(`topic create ${name} --partitions 2 --config message.timestamp.type=LogAppendTime`)
    expect((await run(`produce ${name} -q --json -f ${name}${flags}`)).stderr).toMatch(warning)
  })
})

describe("a file that is read as a whole", () => {
  const large = file("")
  truncateSync(large, 129 * 2 ** 20)
  it.each([
    [`produce t --whole -f ${large}`, "128MiB"],
    [`schema register s ${large}`, "16MiB"],
    [`apply ${large}`, "16MiB"],
    [`ready --command-config ${large}`, "16MiB"],
    [`ready --tls-ca ${large}`, "16MiB"],
    [`ready --token-file ${large}`, "16MiB"],
    [`user add w --new-password-file ${large}`, "16MiB"]
  ])("has a limit in %s", async (line, limit) => {
    expect((await run(line)).stderr).toContain(`${large}: it is larger than the limit of ${limit}.`)
  })

  it("has a limit in the settings of a node", async () => {
    expect((await commandLine("config", "print", "--config", large)).stderr).toContain("larger than the limit of 16MiB")
  })
})

const config = (text: string | Uint8Array): string => `ready --command-config ${file(text)}`
const LOGIN = 'sasl.jaas.config=M required username="u" password="p";'
const RESET = "group reset g --topic"

it.each([
  [config("security.protocol=SASL_SLL"), 2, 'Did you mean "SASL_SSL"'],
  [config("security_protocol=SSL"), 2, "Did you mean security.protocol"],
  [config("ssl.truststore.location=ca.pem"), 2, "but no security.protocol"],
  [config("ssl.truststore.location=ca.pem\nsecurity.protocol=PLAINTEXT"), 0, "have no effect"],
  [config(LOGIN), 0, "is PLAINTEXT, have no effect: sasl.jaas.config"],
  [config(`# Müller\nsecurity.protocol=sasl_plaintext\n${LOGIN}`), 0, "does not use SASL"],
  [config(Buffer.from("# Müller", "latin1")), 2, "not valid UTF-8 (line 1). Save it as UTF-8."],
  [
    config(`security.protocol=SSL\nssl.truststore.location=${file(utf16("-----BEGIN "))}`),
    2,
    "without a byte-order mark"
  ],
  [config("security.protocol=SSL\nssl.keystore.key=x\nssl.keystore.certificate.chain=x"), 2, "key cannot be read"],
  [`ready --tls-ca ${file("text")}`, 2, "no PEM certificate"],
  [`user add u --new-password-file ${file("p\n\n")}`, 0, "includes a line break"],
  [`user add v --new-password-file ${file(Buffer.from("#ä", "latin1"))}`, 2, "not valid UTF-8 (line 1)"],
  [`user add v --new-password-file ${file("p")} --data-dir=`, 2, "--data-dir is empty"],
  [`produce t --acks 0 -f ${file("x".repeat(1_100_000))}`, 1, "may have rejected the records"],
  [`produce t --acks constructor -f ${file("x")}`, 2, "--acks must be"],
  [`${RESET} t --to-earliest --no-execute=true`, 0, "Nothing has changed"],
  [`${RESET} t --to-earliest=false`, 2, "none was given"],
  [`${RESET} t: --to-earliest`, 2, "--topic must be"],
  [`${RESET} t:0:1 --to-earliest`, 2, "--topic must be"],
  [`${RESET} t --to-datetime 5`, 2, "must be an ISO 8601 time"],
  [`${RESET} t --to-datetime 2026-02-30`, 2, "must be an ISO 8601 time"],
  [`${RESET} t --to-datetime -1h`, 0, "Nothing has changed"],
  [`${RESET} t --to-datetime -6M`, 0, "M means minutes"],
  ["consume t --from 01/05/2026", 0, "is read as 2026-01-0"],
  ["topic create months --config retention.ms=6M", 1, "means minutes"],
  ["topic create graves --config delete.retention.ms=6M", 1, "means minutes"],
  ["topic alter t --config segment.ms=1d --config segment.ms=1.1h", 0, "more than once"],
  ["acl add u read,write --group g", 0, "No ACL is added for write"]
])("%s exits with %i and says: %s", async (line, code, message) => {
  const printed = await run(line)
  expect(printed.stderr + printed.stdout).toContain(message)
  expect(printed.code).toBe(code)
})

it("does not let a client certificate replace the CA", async () => {
  expect((await commandLine("cert", "dev", "--client", "ca")).stderr).toContain("would overwrite ca.pem")
})

it("reads a --command-config file as Kafka's clients do", async () => {
  const ca = (await signedCertificates([], 1)).get("ca.pem")!
  const lines = [
    "\ufeffsecurity.protocol=sasl_ssl",
    "sasl.mechanism=scram-sha-512",
    'sasl.jaas.config=M required password="a username=b" /* password="old" */ tokenauth=TRUE \\',
    `  username=\${file:${file("user=c/d=")}:user};`,
    "config.providers=file",
    "config.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider",
    `ssl.truststore.certificates=${ca.trim().replaceAll("\n", " \\\n")}`
  ]
  const { sasl, tls } = readCommandConfig(file(utf16(lines.join("\r\n"))))
  expect({ login: sasl?.credentials(), tls }).toMatchObject({
    login: { user: "c/d=", password: "a username=b", token: true, mechanism: "SCRAM-SHA-512" },
    tls: { authorities: ca }
  })
})

it.each([
  ["", false],
  ["ssl.endpoint.identification.algorithm=https", false],
  ["ssl.endpoint.identification.algorithm=", true]
])("skips the check of the broker's host name only on request: %j", (line, anyName) => {
  expect(readCommandConfig(file(`security.protocol=SSL\n${line}`)).tls).toEqual({ anyName })
})

describe("every command", () => {
  const FORGED = "a\u001b[2J\u009b\u202e\nforged"
  const VALUES = ["", "-1", "2147483648", "x".repeat(32_768), folder, FORGED]
  /** These run until they are stopped, or take long. `config print` reads the settings of `serve`. */
  const SKIPPED = /^(serve|bench|cluster (dev|add-node|remove-node)|testing (wait|restart|reset|save|fault (add|fill)))/
  /** An arbitrary value would name a host, or be a long wait. */
  const FIXED = /^(bootstrap-server|admin|schema-registry-url|address|timeout)$/
  const VALID: Readonly<Record<string, string>> = {
    topic: "t",
    kind: "topic",
    name: "t",
    node: "1",
    partition: "0",
    offset: "0",
    id: "1",
    count: "1",
    duration: "1s",
    operations: "read",
    operation: "read",
    api: "Fetch",
    file: file('"string"'),
    address: broker.bootstrap
  }
  const NEEDED: Readonly<Record<string, Readonly<Record<string, string>>>> = {
    produce: { file: file("1") },
    consume: { from: "latest" },
    top: { count: "1", interval: "1" },
    events: { follow: "false" },
    salvage: { "data-dir": "missing", to: "salvaged" },
    "acl add": { topic: "t" },
    "acl test": { topic: "t" },
    "user add": { "new-password-file": file("p") },
    "group reset": { topic: "t", "to-offset": "0", execute: "true" },
    "config alter": { unset: "segment.ms" },
    "cluster reassign": { replicas: "1" },
    "cluster reset-partition": { partition: "0" }
  }
  const tried = new Set<unknown>()

  /** Yields valid command lines in which one argument or flag has one of the `VALUES`. */
  function* variantsOf(name: string, { flags, arguments: wanted = [] }: Command): Generator<ReadonlyArray<string>> {
    const usual = { "bootstrap-server": broker.bootstrap, admin: broker.admin, timeout: "1", ...NEEDED[name] }
    const valid = wanted.map((one) => (name === "topic delete" ? "other" : (VALID[one.name] ?? "other")))
    const line = (given: object, words: ReadonlyArray<string>) => [
      ...name.split(" "),
      ...Object.entries({ ...usual, ...given }).flatMap(([key, value]) =>
        flags.some((flag) => flag.name === key) ? `--${key}=${value}` : []
      ),
      "--",
      ...words
    ]
    // `user add --data-dir` waits a second for a broker.
    const own = flags.filter(
      (flag) =>
        flag.value !== undefined &&
        `${name} ${flag.name}` !== "user add data-dir" &&
        !FIXED.test(flag.name) &&
        !(flag.connection && tried.has(flag))
    )
    for (const flag of own) tried.add(flag)
    for (const value of VALUES) {
      for (const [at, one] of wanted.entries()) if (!FIXED.test(one.name)) yield line({}, valid.with(at, value))
      for (const flag of own)
        yield line({ [flag.name]: flag.value === "NAME=VALUE" ? `retention.ms=${value}` : value }, valid)
    }
  }

  const commands = [...commandsOf(ROOT)].flatMap(([path, command]) => {
    const name = path.join(" ")
    const lines = command.run === undefined || SKIPPED.test(name) ? [] : [...variantsOf(name, command)]
    return lines.length === 0 ? [] : [[name, lines] as const]
  })
  it.each(commands)("%s handles odd input", async (_, lines) => {
    for (const argv of lines) {
      const { stdout, stderr } = await commandLine(...argv)
      const fault = /This is a bug.*\n.{0,200}|Assertion|UNKNOWN_SERVER_ERROR|^forged|\p{Cc}\[2J|[\u009b\u202e]/mu.exec(
        stdout + stderr
      )
      expect.soft(fault?.[0], JSON.stringify(argv.map((word) => word.slice(0, 40)))).toBeUndefined()
    }
  })

  it("testing wait keeps a name in one line of its report", async () => {
    await run("group reset --topic t --to-latest --execute", FORGED)
    const { stderr } = await commandLine("testing", "wait", "ready", FORGED, "--within=1ms", `--admin=${broker.admin}`)
    expect(stderr).toMatch(/Timed out.*forged.*\n\n/)
    expect(stderr).not.toMatch(/^forged/m)
  })

  it.each(["group list", "acl list"])("%s keeps a name in one row, and exact in JSON", async (line) => {
    await run("group reset --topic t --to-latest --execute", FORGED)
    await run("acl add u read --group", FORGED)
    expect((await run(line)).stdout).toMatch(/a\\u[ -~]+forged/)
    const { stdout } = await run(`${line} --json`)
    expect(stdout).toMatch(/^[ -~]+\n$/)
    expect(JSON.stringify(JSON.parse(stdout))).toContain(JSON.stringify(FORGED))
  })
})
