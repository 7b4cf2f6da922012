import { Cause } from "effect"
import { expect, it } from "vitest"
import { renderFailure } from "../../src/api/Failures.ts"

function render(cause: unknown): { readonly reason: string; readonly trace: string } {
  const { reason, trace } = renderFailure({ message: "failed", cause })
  return { reason, trace: trace() }
}

it.each([
  ["quota exceeded", "quota exceeded"],
  [503, "503"],
  [false, "false"],
  [{ status: 402, body: { code: "declined" } }, "{ status: 402, body: { code: 'declined' } }"],
  [{ message: "busy" }, "busy"]
])("keeps the cause %j", (cause, text) => {
  const { reason, trace } = render(new Error("outer", { cause: new Error("inner", { cause }) }))
  expect(reason).toBe(`outer: inner: ${text}`)
  expect(trace).toMatch(/^Error: outer\n +at .*Caused by: Error: inner\n +at /s)
  expect(trace).toContain(`\nCaused by: ${text}`)
})

it("keeps the fields of an error, and the errors that its cause combines", () => {
  const refused = Object.assign(new Error("connect"), { code: "ECONNREFUSED", socket: {} })
  const { reason, trace } = render(new TypeError("fetch failed", { cause: new AggregateError([refused, "slow"], "") }))
  expect(reason).toBe("fetch failed: connect; slow")
  expect(trace).toMatch(/\nError: connect\n +at .*\n +{ code: 'ECONNREFUSED' }\nslow$/s)
})

it.each([
  { headers: { Authorization: "Basic SECRET", "set-cookie": ["SECRET"], "x-api-key": "SECRET" } },
  { access_token: 'it\'s "SECRET"', password: "SECRET" },
  new Map([["token", "SECRET"]]),
  { a: { b: { c: "SECRET" } } },
  "postgres://app:SECRET@db/app",
  "sent Bearer SECRET"
])("hides the credentials in %j", (cause) => {
  expect(JSON.stringify(render(new Error("a", { cause })))).not.toContain("SECRET")
})

it("survives a cycle, an endless chain and a proxy that throws", () => {
  const cycle = new Error("a")
  cycle.cause = new Error("b", { cause: cycle })
  const endless = (): object => ({
    message: "more",
    get cause() {
      return endless()
    }
  })
  const { proxy, revoke } = Proxy.revocable({}, {})
  revoke()
  expect([cycle, endless(), proxy].map((one) => render(one).reason)).toEqual([
    "a: b",
    "more",
    "a value that cannot be printed"
  ])
})

it("leaves out Effect's internal fields, and a trace that adds nothing", () => {
  expect(render(new Cause.NoSuchElementError()).reason).toBe("NoSuchElementError")
  expect(render("down")).toEqual({ reason: "down", trace: "" })
})
