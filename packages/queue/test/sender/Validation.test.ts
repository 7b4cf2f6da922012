import { describe, expect, it, vi } from "vitest"
import { preparerOf } from "../../src/sender/Validation.ts"

type Fields = Record<string, unknown>
type Parse = (input: Fields, next: () => number) => unknown

const STABLE: Array<[string, Fields, Parse, Fields]> = [
  ["a default", {}, (input, next) => ({ id: next(), ...input }), { id: 1 }],
  ["a default that is set in place", {}, (input, next) => Object.assign(input, { id: input.id ?? next() }), { id: 1 }],
  [
    "defaults in a list",
    { items: [{}, { id: 9 }, {}] },
    ({ items }, next) => ({ items: Object(items).map((item: Fields) => ({ id: next(), ...item })) }),
    { items: [{ id: 1 }, { id: 9 }, { id: 3 }] }
  ],
  [
    "a default, but no transformed or computed field",
    { price: 2, unread: true },
    ({ price, id }, next) => ({ price: Number(price) * 100, id: id ?? next(), secret: "key", format: () => price }),
    { price: 2, unread: true, id: 1 }
  ],
  ["a coerced date", {}, ({ at }, next) => ({ at: new Date(at ? `${at}` : next()) }), { at: new Date(1).toJSON() }],
  ["no constant default", { to: "a" }, (input) => ({ locale: "en", tags: [], ...input }), { to: "a" }],
  ["only the default that varies", {}, (input, next) => ({ locale: "en", id: next(), ...input }), { id: 1 }],
  ["no default that another field decides", { a: 1 }, (input) => ({ b: input.a, ...input }), { a: 1 }],
  ["no constant time", {}, (input) => ({ from: "2020-01-01", to: "2999-01-01", max: 2 ** 30, ...input }), {}],
  ["a default that often repeats", {}, (input, next) => ({ is: next() % 10 === 0, ...input }), { is: false }],
  ["no default that is transformed", {}, ({ price = 1 }) => ({ price: Number(price) * 100 }), {}],
  ["no default that changes another field", {}, (input) => ({ size: 1, ...input, isGiven: "size" in input }), {}],
  ["no BigInt", {}, (input) => ({ count: 1n, ...input }), {}]
]

describe.each(["synchronous", "asynchronous"])("a schema that is %s", (kind) => {
  async function stored(topic: string, input: Fields, parse: Parse): Promise<unknown> {
    let count = 0
    const now = (payload: unknown) => ({ value: parse(Object(payload), () => ++count) })
    const validate = kind === "synchronous" ? now : async (payload: unknown) => now(payload)
    const given = Buffer.from(JSON.stringify(input))
    const prepared = preparerOf(`${kind} ${topic}`, { "~standard": { validate } })(given)
    expect(prepared instanceof Promise).toBe(kind === "asynchronous")
    return JSON.parse(`${(await prepared) ?? given}`)
  }

  it.each(STABLE)("stores %s", async (name, input, parse, expected) => {
    using warn = vi.spyOn(process, "emitWarning").mockReturnValue()
    expect(await stored(name, input, parse)).toEqual(expected)
    expect(warn).not.toHaveBeenCalled()
  })

  it.each<[string, () => unknown]>([
    ["milliseconds", () => Date.now()],
    ["an id", () => `job-${Date.now().toString(36)}`],
    ["an expiry in seconds", () => Math.floor(Date.now() / 1_000) + 3_600],
    ["today's date", () => new Date().toISOString().slice(0, 10)],
    ["a nested date", () => ({ days: [new Date().toISOString().slice(0, 10)] })]
  ])("stores a default that reads the clock for %s", async (name, read) => {
    const values: Array<unknown> = []
    const payload = await stored(name, {}, ({ at = values[values.push(read()) - 1] }) => ({ at }))
    expect(payload).toEqual({ at: values[0] })
  })

  it("stores a default that is today as a Date", async () => {
    const today = new Date(new Date().setUTCHours(0, 0, 0, 0)).toJSON()
    expect(await stored("today", {}, ({ at = today }) => ({ at: new Date(`${at}`) }))).toEqual({ at: today })
  })

  it.each<[string, Parse]>([
    ["a random transform", (_, next) => ({ id: next() })],
    ["the clock", () => ({ at: new Date() })]
  ])("causes a warning if it uses %s", async (name, parse) => {
    using warn = vi.spyOn(process, "emitWarning").mockReturnValue()
    await stored(name, {}, parse)
    await expect.poll(() => warn.mock.calls.join()).toContain(`${name} gives the same job different values`)
  })
})

it("stores a default from the job on in which it first changes", () => {
  let changes = 0
  let isChanging = false
  const validate = (input: unknown) => ({ value: { batch: isChanging ? ++changes : 0, ...Object(input) } })
  const prepare = preparerOf("late", { "~standard": { validate } })
  const stored = () => `${prepare(Buffer.from("{}")) ?? "{}"}`
  expect(stored()).toBe("{}")
  isChanging = true
  expect(stored()).toBe('{"batch":1}')
  isChanging = false
  expect(stored()).toBe('{"batch":0}')
})

it("concurrent first jobs share their samples, and each stores its own default", async () => {
  const JOBS = 100
  let validations = 0
  const validate = async (input: unknown) => ({ value: { locale: "en", id: ++validations, ...Object(input) } })
  const prepare = preparerOf("concurrent", { "~standard": { validate } })
  const payloads = await Promise.all(Array.from({ length: JOBS }, () => prepare(Buffer.from("{}"))))
  expect(payloads.map(String)).toEqual(payloads.map((_, index) => `{"id":${index + 1}}`))
  expect(validations).toBeLessThan(JOBS * 7)
})
