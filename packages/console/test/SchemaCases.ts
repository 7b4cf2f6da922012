/** Browser tests for the schema pages and for records with a schema. `console.test.ts` runs them in a shared tab. */
import { expect, it } from "vitest"
import { MARKUP, type Session } from "./Browser.ts"

const SUBJECT = `a/b?#${MARKUP}`
const ID = { name: "id", type: "long" }
const NOTE = { name: "note", type: "string", doc: MARKUP }
const REFERENCE = { name: "Size", subject: "size", version: 1 }

const orderWith = (...fields: ReadonlyArray<object>) => ({ type: "record", name: "Order", fields })
const FIRST = orderWith(ID, NOTE)
const SECOND = orderWith(ID, NOTE, { name: "size", type: "Size", default: "S" })

const register = (session: Session, subject: string, schema: unknown, references: ReadonlyArray<object> = []) =>
  session.call<{ id: number }>("RegisterSchema", { subject, type: "AVRO", schema: JSON.stringify(schema), references })

async function showsSubjects(session: Session): Promise<void> {
  const page = await session.open("schemas")
  await page.getByText("No subjects yet.").waitFor()
  await register(session, "size", { type: "enum", name: "Size", symbols: ["S", "L"] })
  await register(session, SUBJECT, FIRST)
  const { id } = await register(session, SUBJECT, SECOND, [REFERENCE])
  await page.getByLabel("Search subjects").fill("BOLD")
  await session.expectTexts("td", [SUBJECT, "AVRO", "2", `${id}`])
  await session.expectNoMarkup()
  await page.getByRole("link", { name: SUBJECT }).click()
  await session.expectTexts("h1, pre", [SUBJECT, JSON.stringify(SECOND, undefined, 2)])
  await session.expectTexts(".facts dd", [
    "AVRO",
    `${id}`,
    "BACKWARD (global)",
    expect.stringMatching(/^[\da-f-]{36}$/)
  ])
  await session.expectTexts("td", ["Size", "size", "1"])
  await session.expectNoMarkup()
  const file = await session.download(page.getByRole("button", { name: "Download" }))
  expect(JSON.parse(file.toString())).toEqual(SECOND)
}

async function comparesVersions(session: Session): Promise<void> {
  const { page } = session
  const changes = [
    "// Reference Size: version 1 of size",
    "    },",
    "    {",
    '      "name": "size",',
    '      "type": "Size",',
    '      "default": "S"'
  ]
  await page.getByLabel("Compare with").selectOption("1")
  await session.expectTexts(".diff .added td:last-child", changes)
  await page.getByText("From version 1 to version 2: 6 lines added, 0 removed").waitFor()
  await page.getByLabel("Show unchanged lines").check()
  await session.expectTexts(".diff .fold", [])
  expect(await page.locator(".diff").textContent()).toContain(JSON.stringify(MARKUP))
  await session.expectNoMarkup()
  await session.open("schemas", "subjects", SUBJECT, 1, 2)
  await session.expectTexts(".diff .removed td:last-child", changes)
  await page.getByLabel("Compare with").selectOption("")
  await session.expectTexts("pre", [JSON.stringify(FIRST, undefined, 2)])
}

async function encodesAndDecodes(session: Session): Promise<void> {
  const value = `{"id":1234567890123456789,"note":${JSON.stringify(MARKUP)},"size":"L"}`
  const { id } = await session.call<{ id: number }>("SchemaVersion", { subject: SUBJECT })
  await session.call("CreateTopic", { topic: "framed", partitions: 1 })
  const page = await session.open("topics", "framed")
  await page.getByRole("button", { name: "Produce" }).click()
  await page.getByLabel("Key subject").fill("size")
  await page.getByLabel("Value subject").fill(SUBJECT)
  await page.getByLabel("Key", { exact: true }).fill('"S"')
  await page.getByLabel("Value", { exact: true }).fill('{"id":"one"}')
  await page.keyboard.press("Control+Enter")
  await page.getByRole("alert").getByText("does not match version 2").waitFor()
  await page.getByLabel("Value", { exact: true }).fill(value)
  await page.keyboard.press("Control+Enter")
  await page.getByText("Committed at offset 0").waitFor()
  await page.keyboard.press("Escape")
  await session.expectTexts(".records :is(.key, .value)", [
    expect.stringMatching(/^schema \d+"S"$/),
    `schema ${id}${value}`
  ])

  await page.getByRole("button", { name: "0:0" }).click()
  const box = page.getByRole("group", { name: "value" })
  expect(await box.locator("pre").textContent()).toContain('\n  "id": 1234567890123456789,\n')
  await session.expectNoMarkup()
  expect((await session.download(box.getByRole("button", { name: "Download JSON" }))).toString()).toBe(value)
  expect((await session.download(box.getByRole("button", { name: "Download bytes" }))).readInt32BE(1)).toBe(id)
  await page.getByRole("button", { name: "Export" }).click()
  const line = await session.download(page.locator("dialog button[type=submit]"))
  expect(line.toString()).toContain(`"value":${value},"valueSchema":${id},`)
  await page.keyboard.press("Escape")

  await session.call("Produce", { topic: "framed", records: [{ value: "AAAAA+cC", base64: ["value"] }] })
  await page.getByRole("button", { name: "Resume" }).click()
  await page.getByRole("button", { name: "00 00 00 03 e7 02" }).click()
  await page.getByText("The registry has no schema 999.").waitFor()
  await page.getByRole("button", { name: / 0:0 / }).click()
  await page.getByRole("link", { name: `schema ${id}` }).click()
  await session.expectTexts("h1, td", [`Schema ${id}`, SUBJECT, "2", "Size", "size", "1"])
}

const QUOTED = JSON.stringify(MARKUP)
const OTHER_FORMATS = {
  PROTOBUF: (more: string) =>
    `syntax = "proto3"; option java_package = ${QUOTED}; message M { string note = 1; ${more} }`,
  JSON: (more: string) =>
    `{"title":${QUOTED},"additionalProperties":false,"properties":{${more}"note":{"type":"string"}}}`
}

async function showsFormat(session: Session, type: keyof typeof OTHER_FORMATS, field: string): Promise<void> {
  const [subject, value] = [type, `{"note":${QUOTED},"added":7}`]
  await session.call("RegisterSchema", { subject, type, schema: OTHER_FORMATS[type]("") })
  const schema = OTHER_FORMATS[type](field)
  const { id } = await session.call<{ id: number }>("RegisterSchema", { subject, type, schema })
  await session.call("CreateTopic", { topic: type, partitions: 1 })
  await session.call("ProduceWithSchema", { topic: type, valueSchema: { subject }, records: [{ value }] })
  const page = await session.open("topics", type)
  await session.expectTexts(".records .value", [`schema ${id}${value}`])
  await page.getByLabel("Value decoder").selectOption("hex")
  await session.expectTexts(".records .value", [expect.stringMatching(/^hex00 00 00 00 /)])
  await page.getByLabel("Value decoder").selectOption("schema")
  await page.getByLabel("Filter").fill("value.added > 6")
  await page.getByRole("button", { name: "0:0" }).click()
  await session.expectTexts(".whole pre", [JSON.stringify(JSON.parse(value), undefined, 2)])
  await session.expectNoMarkup()
  await page.getByRole("link", { name: `schema ${id}` }).click()
  await session.expectTexts(".schema pre", [expect.stringContaining(QUOTED)])
  await session.expectNoMarkup()
  await session.open("schemas", "subjects", subject, 2, 1)
  await page.locator(".diff .added", { hasText: "added" }).waitFor()
  await page.getByLabel("Show unchanged lines").check()
  await page.locator(".diff tr", { hasText: QUOTED }).waitFor()
  await session.expectNoMarkup()
}

async function hidesSchemasTopic(session: Session): Promise<void> {
  const page = await session.open("topics")
  await page.getByLabel("Show internal topics").check()
  await page.getByRole("link", { name: "_schemas" }).waitFor()
  await page.getByLabel("Show internal topics").uncheck()
  await page.getByText("2 internal hidden").waitFor()
  expect(await page.getByRole("link", { name: "_schemas" }).count()).toBe(0)
}

async function pagesSubjects(session: Session): Promise<void> {
  const names = Array.from({ length: 52 }, (_, i) => `many-${String(i).padStart(2, "0")}`)
  const [registered] = await Promise.all(names.map((subject) => register(session, subject, "string")))
  const page = await session.open("schemas")
  await page.getByLabel("Search subjects").fill("many")
  await session.expectTexts("td:first-child", names.slice(0, 50))
  await page.getByRole("button", { name: "Next" }).click()
  await session.expectTexts(
    "td",
    names.slice(50).flatMap((name) => [name, "AVRO", "1", `${registered!.id}`])
  )
  await page.getByLabel("Search subjects").fill("many-07")
  await session.expectTexts("td:first-child", ["many-07"])
}

async function registersVersion(session: Session): Promise<void> {
  await register(session, "size", { type: "enum", name: "Size", symbols: ["S", "L", "XL"] })
  const page = await session.open("schemas", "subjects", SUBJECT)
  const click = (name: string) => page.getByRole("button", { name }).click()
  const text = page.getByLabel("Schema (AVRO)")
  const check = async (field: object) => {
    await text.fill(JSON.stringify(orderWith(...SECOND.fields, { name: "added", doc: MARKUP, ...field })))
    await click("Check compatibility")
  }
  await click("New version")
  expect(JSON.parse(await text.inputValue())).toEqual(SECOND)
  await click("Check compatibility")
  await click("Register")
  await page.getByText("The subject already has this schema as version 2").waitFor()
  await check({ type: "nothing" })
  await session.expectTexts("dialog .problem", [expect.stringContaining("nothing")])
  await check({ type: "int" })
  await session.expectTexts("dialog .problem", [expect.stringMatching(/^Incompatible at the level BACKWARD.*added/)])
  await check({ type: "int", default: 0 })
  await session.expectTexts("dialog .good", ["Compatible at the level BACKWARD."])
  await session.expectNoMarkup()
  // Any edit needs another check.
  await page.getByLabel("Version of the reference Size").fill("2")
  await click("Check compatibility")
  await page.getByText("From version 2: 7 lines added, 1 removed").waitFor()
  expect(await session.call("Subject", { subject: SUBJECT })).toMatchObject({ versions: [1, 2] })
  await click("Register")
  await page.getByText("Registered version 3").waitFor()
  await click("Close")
  await session.expectTexts("td", ["Size", "size", "2"])
}

/** The tests depend on their order: the first one registers the subject and opens its page. */
export function schemaCases(session: () => Session): void {
  it("lists subjects, and shows a version with its references", () => showsSubjects(session()))
  it("compares two versions in both directions", () => comparesVersions(session()))
  it("encodes a record with a subject, shows it as JSON, and links to its schema", () => encodesAndDecodes(session()))
  it("shows Protobuf records, schemas and diffs as text", () => showsFormat(session(), "PROTOBUF", "int32 added = 2;"))
  it("shows JSON Schema records, schemas and diffs as text", () =>
    showsFormat(session(), "JSON", '"added":{"type":"integer"},'))
  it("registers a version only after it has shown the compatibility check", () => registersVersion(session()))
  it("hides the registry's topic", () => hidesSchemasTopic(session()))
  it("pages through subjects", () => pagesSubjects(session()))
}
