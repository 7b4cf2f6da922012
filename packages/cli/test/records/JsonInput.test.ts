/** JSON is stored as the user means it, or rejected with its cause. */
import { startBroker } from "@chronik-effect/testkit/index.ts"
import { afterAll, expect, it } from "vitest"
import { commandLine, type Printed } from "../../../../test/support/CommandLine.ts"
import { fileWith } from "../../../plans/test/apply/Files.ts"

const broker = await startBroker({ schemaRegistry: true })
afterAll(() => broker.close())

const run = (...words: ReadonlyArray<string>): Promise<Printed> => commandLine(...words, "-b", broker.bootstrap)
const indented = (value: unknown): string => JSON.stringify(value, null, 2)

let names = 0
/** Returns what `produce` has said, and what the topic then has. */
async function written(text: string, flags: ReadonlyArray<string>, schema?: object): Promise<Printed> {
  const topic = `json-${names++}`
  await run("topic", "create", topic)
  if (schema !== undefined) await broker.registerSchema(topic, schema)
  const produced = await run(
    "produce",
    topic,
    "-q",
    "-f",
    fileWith(text),
    ...flags,
    ...(schema ? ["--schema", topic] : [])
  )
  return { ...produced, stdout: (await run("consume", topic)).stdout }
}

const avro = (type: string) => ({ type: "record", name: "A", fields: [{ name: "n", type }] })

it.each<[string, ReadonlyArray<string>, object?]>([
  [indented({ n: 1 }), [], avro("int")],
  [indented([{ value: "a" }]), ["--json"]],
  [JSON.stringify([{ value: "a" }]), ["--json"]],
  [indented({ n: 1 }), []],
  [indented([{ n: 1 }]).replaceAll("\n", "\r\n"), []]
])("produce rejects %j with %j, and names the ways to write it", async (text, flags, schema) => {
  expect(await written(text, flags, schema)).toEqual({
    code: 2,
    stdout: "",
    stderr: expect.stringMatching(/--whole.*jq -c/)
  })
})

it("produce writes a line with only a brace, and indented JSON as a whole", async () => {
  expect((await written("{\nnot JSON\n", [])).stdout).toBe("{\nnot JSON\n")
  expect((await written(indented({ n: 1 }), ["--whole"], avro("int"))).stdout).toBe('{"n":1}\n')
})

it.each(["9007199254740993", "1e999", '{"n":[-0,1.10,12345678901234567890]}'])(
  "produce --json keeps %s",
  async (json) => {
    expect((await written(`{"value":${json}}`, ["--json"])).stdout).toBe(`${json}\n`)
  }
)

it.each<[string, object]>([
  ["9007199254740993", avro("long")],
  ["9007199254740993", { type: "object" }],
  ["1e999", { type: "object" }]
])("produce --schema keeps %s in %j", async (number, schema) => {
  expect((await written(`{"value":{"n":${number}}}`, ["--json"], schema)).stdout).toBe(`{"n":${number}}\n`)
})

it.each([
  ["9223372036854775808", "long"],
  ["1e999", "double"],
  ["1e39", "float"]
])("produce --schema rejects %s as a %s", async (number, type) => {
  expect(await written(`{"n":${number}}`, [], avro(type))).toMatchObject({ code: 2, stdout: "" })
})

it("no entrance guesses the type of a schema", async () => {
  const [subject, schema] = ["word", '{"type":"string","maxLength":4}']
  expect(await run("schema", "register", subject, fileWith(schema))).toMatchObject({
    code: 2,
    stderr: expect.stringContaining("State its type with --type.")
  })
  expect((await run("schema", "register", subject, fileWith(""))).stderr).toContain("is empty.")
  await expect(broker.adminClient.registerSchema({ subject, schema })).rejects.toThrow('State its type with "type".')
  await expect(broker.registerSchema(subject, schema)).rejects.toThrow('State its type with the option "type".')
  expect((await run("schema", "list", subject)).stdout).toContain("No subject")
})
