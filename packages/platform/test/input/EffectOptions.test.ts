import * as Duration from "effect/Duration"
import * as Redacted from "effect/Redacted"
import { describe, expect, it } from "vitest"
import { millisOf, millisOption, revealed } from "../../src/input/EffectOptions.ts"

describe("times", () => {
  it("reads every form of a duration, and rounds up", () => {
    const inputs: ReadonlyArray<Duration.Input> = [
      Duration.seconds(2),
      "2 seconds",
      { seconds: 2 },
      [2, 0],
      1_999_000_001n
    ]
    expect(inputs.map((input) => millisOf(input))).toEqual([2_000, 2_000, 2_000, 2_000, 2_000])
    expect(millisOf(Duration.infinity)).toBe(Number.POSITIVE_INFINITY)
  })

  it.each([1.5, -1, Number.NaN, "5000", "5 secs", null, undefined, {}, { second: 5 }, { minutes: 1, secs: 5 }])(
    "leaves %j to the option's check",
    (value) => expect(millisOf(value)).toBe(value)
  )

  it("takes an option under either name, but not under both", () => {
    expect(millisOption({ timeout: "1 minute" }, "timeout")).toBe(60_000)
    expect(millisOption({ timeoutMs: 5 }, "timeout")).toBe(5)
    expect(millisOption({}, "timeout")).toBeUndefined()
    expect(() => millisOption({ timeout: 1, timeoutMs: 1 }, "timeout")).toThrow("timeout and timeoutMs are both set")
    expect(() => millisOption({ timeout: "soon" as never }, "timeout")).toThrow("timeout must be a duration")
  })
})

describe("secrets", () => {
  it("reads a Redacted value and a plain one", () => {
    expect([revealed(Redacted.make("a"), "key"), revealed("b", "key")]).toEqual(["a", "b"])
  })

  it("names the option whose value cannot be read", () => {
    const wiped = Redacted.make("a")
    Redacted.wipeUnsafe(wiped)
    expect(() => revealed(wiped, "sasl.password")).toThrow("sasl.password is a Redacted value that was wiped")
  })
})
