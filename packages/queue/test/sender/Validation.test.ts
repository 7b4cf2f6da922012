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

  it.each<[string, Parse]>([
    ["a random transform", (_, next) => ({ id: next() })],
    ["the clock", () => ({ at: new Date() })]
  ])("causes a warning if it uses %s", async (name, parse) => {
    using warn = vi.spyOn(process, "emitWarning").mockReturnValue()
    await stored(name, {}, parse)
    await expect.poll(() => warn.mock.calls.join()).toContain(`${name} gives the same job different values`)
  })
})
