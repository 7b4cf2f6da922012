/** `schema`, `produce --schema` and `consume`, against the built-in registry. `plain` is a broker without one. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { type Broker, startBroker } from "@chronik-effect/testkit/index.ts"
import { afterAll, beforeAll, describe, expect, it } from "vitest"
import { commandLine } from "../../../../../test/support/CommandLine.ts"
import { rejectionOf } from "../../../../../test/support/Reasons.ts"
import { discoveredAuthorization } from "../../../src/connect/RegistrySettings.ts"

const directory = mkdtempSync(join(tmpdir(), "chronik-schema-"))
let broker: Broker
let plain: Broker
beforeAll(async () => {
  broker = await startBroker({ schemaRegistry: true })
  plain = await startBroker()
})
afterAll(async () => {
  await Promise.all([broker.close(), plain.close()])
  rmSync(directory, { recursive: true, force: true })
})

function file(name: string, content: string | object): string {
  writeFileSync(join(directory, name), typeof content === "string" ? content : JSON.stringify(content))
  return join(directory, name)
}

const at =
  (target: () => Broker) =>
  (...words: ReadonlyArray<string>) =>
    commandLine(...words, "-b", target().bootstrap)
const cli = at(() => broker)
const atPlain = at(() => plain)
const order = (...more: ReadonlyArray<object>) => ({
  type: "record",
  name: "Order",
  fields: [{ name: "id", type: "long" }, ...more]
})

describe("schema", () => {
  it.each([[[]], [["--dry-run"]]])("fails to import a registry that shows no schema %j", async (flags) => {
    await using source = await startBroker({ schemaRegistry: true })
    await using target = await startBroker({ schemaRegistry: true })
    expect(await at(() => target)("schema", "import", "--from", source.schemaRegistryUrl!, ...flags)).toMatchObject({
      code: 1,
      stderr: expect.stringContaining("The source has no schemas")
    })
  })

  it("imports another registry, and fails if the copy is not true", async () => {
    await using source = await startBroker({ schemaRegistry: true })
    const register = (where: typeof cli, type: string) =>
      where("schema", "register", `:.moved:${type}`, file("moved.avsc", `"${type}"`))
    const run = (...flags: ReadonlyArray<string>) =>
      cli("schema", "import", "--from", source.schemaRegistryUrl!, ...flags)
    await register(
      at(() => source),
      "int"
    )
    expect(await run()).toMatchObject({ code: 0, stdout: "Verified the copy of 1 version in 1 subject.\n" })
    await register(
      at(() => source),
      "long"
    )
    await register(cli, "float")
    expect(await run()).toMatchObject({ code: 1, stderr: expect.stringContaining("Nothing was written") })
    expect(await run("--json")).toMatchObject({ code: 1, stdout: expect.stringContaining("a different schema") })
    expect((await run("--from-tls-ca", "ca.pem")).stderr).toContain("requires an https:// URL")
    expect((await cli("schema", "import", "--from", broker.schemaRegistryUrl!)).stderr).toContain("the target itself")
  })

  it("rejects a registry's response, which as a schema would allow every record", async () => {
    expect(await cli("schema", "register", "body", file("body.json", { schema: '"int"' }))).toEqual({
      code: 2,
      stdout: "",
      stderr: expect.stringContaining("looks like a request or a response of a registry")
    })
  })

  it("registers, checks, prints and deletes versions", async () => {
    const registered = await cli("schema", "register", "a/b", file("v1.json", order()), "--json")
    const { id } = JSON.parse(registered.stdout)
    const breaking = file("v2.avsc", order({ name: "email", type: "string" }))
    const reason = expect.stringMatching(/(?=.*email)(?=.*READER_FIELD_MISSING_DEFAULT_VALUE)/)
    expect(await cli("schema", "check", "a/b", breaking)).toMatchObject({ code: 1, stdout: reason })
    expect(await cli("schema", "register", "a/b", breaking)).toMatchObject({ code: 1, stderr: reason })
    expect((await cli("schema", "check", "unknown", breaking)).code).toBe(0)

    expect((await cli("schema", "compatibility", "a/b")).stdout).toContain("BACKWARD (the global level)")
    await cli("schema", "compatibility", "a/b", "--set", "none")
    expect((await cli("schema", "compatibility", "a/b")).stdout).toBe("The compatibility level of a/b is NONE.\n")
    expect((await cli("schema", "register", "a/b", breaking)).stdout).toContain("version 2 of a/b")
    expect(await cli("schema", "get", "a/b", "--version", "1")).toEqual({
      code: 0,
      stdout: `${JSON.stringify(order())}\n`,
      stderr: `Subject a/b  version 1 (of 1, 2)  id ${id}  AVRO\n`
    })
    expect((await cli("schema", "list", "A/")).stdout).toBe("a/b\n")

    expect((await cli("schema", "delete", "a/b", "--version", "1")).stdout).toContain("Deleted version 1 of a/b")
    expect((await cli("schema", "delete", "a/b", "--permanent")).stderr).toContain("Nothing was deleted")
    expect((await cli("schema", "get", "--id", String(id))).code).toBe(0)
    expect((await cli("schema", "delete", "a/b", "--permanent", "--execute")).stdout).toContain("versions 1, 2")
    expect(await cli("schema", "get", "--id", String(id))).toMatchObject({
      code: 1,
      stderr: expect.stringContaining("not found")
    })
  })

  it.each([
    [["schema", "get"], 2, "Name a subject"],
    [["schema", "register", "s", "x.avsc", "--reference", "x"], 2, "NAME=SUBJECT"],
    [["produce", "t", "--schema-version", "1"], 2, "requires --schema."],
    [["consume", "t", "--schema-registry-url", "al:secret@host"], 2, "must start with http://"],
    [["schema", "list"], 1, "The broker has no schema registry"]
  ])("rejects %j", async (words, code, text) => {
    const printed = await atPlain(...words)
    expect(printed).toMatchObject({ code, stderr: expect.stringContaining(text) })
    expect(printed.stderr).not.toContain("secret")
  })
})

describe("records", () => {
  const LINE = '{"id":9007199254740993,"note":"\\u001b[2J\\u009b\\u202e"}'
  beforeAll(async () => {
    await broker.registerSchema("orders-key", '"string"')
    await broker.registerSchema("orders-value", order({ name: "note", type: "string" }))
    const flags = ["--key-schema", "orders-key", "--schema", "orders-value", "-K", "="]
    expect((await cli("produce", "orders", ...flags, "-f", file("in", `alice=${LINE}\n\n`))).code).toBe(0)
  })
  const stored = async (from: Broker, topic: string) =>
    (await from.topic(topic).records()).map(({ keyBytes, valueBytes }) => [keyBytes, valueBytes])

  it("are printed as JSON, with all digits and without terminal escapes", async () => {
    expect(await cli("consume", "orders", "--keys")).toEqual({ code: 0, stdout: `"alice"\t${LINE}\n`, stderr: "" })
    expect((await cli("consume", "orders", "--format", "%o %s")).stdout).toBe(`0 ${LINE}`)
    expect((await cli("consume", "orders", "--json")).stdout).toContain(`"valueJson":${LINE}}\n`)
    for (const flag of ["--raw", "--no-decode"]) expect((await cli("consume", "orders", flag)).stdout[0]).toBe("\0")
  })

  it("keep their bytes in a copy, and are decoded there only with a registry", async () => {
    const lines = file("copy", (await cli("consume", "orders", "--json")).stdout)
    await atPlain("produce", "orders", "--json", "-f", lines)
    expect(await stored(plain, "orders")).toEqual(await stored(broker, "orders"))
    expect(await atPlain("consume", "orders")).toEqual(await cli("consume", "orders", "--no-decode"))
    const config = file("client.properties", `schema.registry.url=${broker.schemaRegistryUrl}`)
    expect((await atPlain("consume", "orders", "--command-config", config)).stdout).toBe(`${LINE}\n`)
    await cli("produce", "again", "--json", "--schema", "orders-value", "-f", lines)
    expect(await stored(broker, "again")).toEqual(await stored(broker, "orders"))
  })

  it("are not written if a line of the file does not match", async () => {
    const printed = await cli("produce", "none", "--schema", "orders-value", "-f", file("bad", `${LINE}\n{"id":"x"}`))
    expect(printed).toMatchObject({ code: 2, stderr: expect.stringMatching(/line 2 of .*version 1 of subject.*id/) })
    expect(await rejectionOf(broker.topic("none").records())).toContain("does not exist")
  })

  it("use a JSON Schema whose type is stated", async () => {
    await cli("schema", "register", "word", file("word", { type: "string", maxLength: 4 }), "--type", "json")
    await cli("produce", "word", "--schema", "word", "-f", file("words", "book"))
    expect((await cli("consume", "word")).stdout).toBe('"book"\n')
    expect(await cli("produce", "word", "--schema", "word", "-f", file("words", "books"))).toMatchObject({
      code: 2,
      stderr: expect.stringContaining("is not valid JSON")
    })
  })

  it("use Protobuf imports and a named message", async () => {
    await cli("schema", "register", "money", file("money", 'syntax = "proto3"; message Money { int32 cents = 1; }'))
    const text = 'syntax = "proto3"; import "money.proto"; message First {} message Paid { Money sum = 1; }'
    await cli("schema", "register", "paid", file("paid.proto", text), "--reference", "money.proto=money")
    const input = file("paid.json", '{\n  "sum": { "cents": 5 }\n}\n')
    await cli("produce", "paid", "--schema", "paid", "--schema-message", "Paid", "--whole", "-f", input)
    expect((await cli("consume", "paid")).stdout).toBe('{"sum":{"cents":5}}\n')
  })

  describe("with several Protobuf messages", () => {
    const [placed, canceled] = ["Placed", "Canceled"].map((name) => `message ${name} { string id = 1; }`)
    const register = (subject: string, text: string) => broker.registerSchema(subject, `syntax = "proto3"; ${text}`)
    let lines = ""
    beforeAll(async () => {
      await register("events", `package old; ${placed} ${canceled}`)
      await register("reordered", `package shop; ${canceled} ${placed}`)
      await register("lacking", `package shop; ${placed}`)
      for (const name of ["Placed", "Canceled", "Canceled"]) {
        const schemas = `--schema events --schema-message ${name} --key-schema events --key-schema-message Canceled`
        await cli("produce", "events", ...schemas.split(" "), "-K", "=", "-f", file("event", '{"id":"k"}={"id":"7"}'))
      }
      lines = (await cli("consume", "events", "--json")).stdout
    })
    let copies = 0
    const copy = async (input: string, flags: string) => {
      const topic = `copy-${++copies}`
      await cli("topic", "create", topic)
      const { code, stderr } = await cli(
        "produce",
        topic,
        "-q",
        "--json",
        ...flags.split(" "),
        "-f",
        file(topic, input)
      )
      const records = (await cli("consume", topic, "--json")).stdout.match(/.+/g)?.map((line) => JSON.parse(line)) ?? []
      return {
        code,
        stderr,
        types: records.map(({ valueMessage }) => valueMessage).join(),
        key: records[0]?.keyMessage
      }
    }

    it("keep their types in a schema with another order and package", async () => {
      const types = "shop.Placed,shop.Canceled,shop.Canceled"
      const copied = await copy(lines, "--schema reordered --key-schema reordered")
      expect(copied).toEqual({ code: 0, stderr: "", types, key: "shop.Canceled" })
    })

    it.each([
      ["--schema events --schema-message Placed --key-schema events", /^warning: .* named another one.*\n$/],
      ["--schema reordered", /^warning: Without --key-schema, a key keeps the schema id.*\n$/]
    ])("warn once if %s changes their meaning", async (flags, warning) => {
      expect(await copy(lines, flags)).toMatchObject({ code: 0, stderr: expect.stringMatching(warning) })
    })

    it("get no guessed type", async () => {
      const rejected = (why: RegExp) => ({ code: 2, types: "", stderr: expect.stringMatching(why) })
      const unnamed = '{"valueJson":{"id":"7"}}'
      expect(await copy(unnamed, "--schema events")).toMatchObject(
        rejected(/no "valueMessage" field.*--schema-message/)
      )
      expect(await copy(unnamed, "--schema events --schema-message Placed")).toMatchObject({ code: 0, stderr: "" })
      expect(await copy(lines, "--schema lacking --key-schema events")).toMatchObject(
        rejected(/old.Canceled, which .* lacks/)
      )
    })
  })

  it("are printed as they are, with one warning, if the registry is down", async () => {
    const values = [1, 2, 3].map((id) => ({ value: Uint8Array.of(0, 0, 0, 0, id, 65) }))
    await plain.produce("down", values)
    // The Kafka port closes a connection that speaks HTTP.
    const printed = await atPlain("consume", "down", "--schema-registry-url", `http://al:secret@${plain.bootstrap}`)
    expect(printed).toEqual({
      ...(await atPlain("consume", "down")),
      stderr: expect.stringMatching(/^warning: [^\n]*Cannot reach the schema registry at http:\/\/127[^\n]*\n$/)
    })
  })
})

describe("credentials", () => {
  it("are the Kafka login for the broker's own registry, and the registry's flags for a given URL", async () => {
    await using secured = await startBroker({ schemaRegistry: true, users: { alice: "wonder:land" } })
    const password = file("password", "wonder:land\n")
    const login = ["--user", "alice", "--password-file", password]
    expect((await at(() => secured)("schema", "list", "--json", ...login)).stdout).toBe("[]\n")
    const list = (...words: ReadonlyArray<string>) =>
      commandLine("schema", "list", "--schema-registry-url", secured.schemaRegistryUrl!, ...words)
    expect((await list(...login)).stderr).toContain("requires valid credentials. Pass them with --schema-registry-user")
    expect((await list("--schema-registry-user", "alice", "--schema-registry-password-file", password)).code).toBe(0)
    expect((await list("--command-config", file("auth", "basic.auth.user.info=alice:wonder:land"))).code).toBe(0)
    const foreign = file("foreign", "basic.auth.user.info=alice:wonder:land\nschema.registry.url=https://a.invalid")
    expect(await list("--command-config", foreign)).toMatchObject({
      code: 1,
      stderr: expect.stringContaining("requires valid credentials")
    })
  })

  it.each([
    ["https://kafka.invalid:8081", "SCRAM-SHA-256", {}, true],
    ["https://other.invalid:8081", "PLAIN", undefined, false],
    ["https://kafka.invalid,https://other.invalid", "SCRAM-SHA-256", {}, false],
    ["http://127.0.0.1:8081", "SCRAM-SHA-256", undefined, false],
    ["http://kafka.invalid:8081", "SCRAM-SHA-256", undefined, false],
    ["http://kafka.invalid:8081", "PLAIN", undefined, true],
    ["http://kafka.invalid:8081", "PLAIN", {}, false]
  ])("for the discovered %s, with %s and the TLS settings %j, are sent: %s", (text, mechanism, tls, isSent) => {
    const urls = text.split(",").map((url) => new URL(url))
    const access = { login: { user: "a", password: "b", mechanism }, ...(tls && { tls }) }
    expect(discoveredAuthorization(urls, "kafka.invalid", undefined, access)).toBe(isSent ? "Basic YTpi" : undefined)
  })
})
