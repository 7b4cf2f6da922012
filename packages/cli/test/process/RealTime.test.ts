import { execFileSync } from "node:child_process"
import { expect, test } from "vitest"

/** Loads the module in a new process after `patch` has run, and returns whether it uses the patched `setTimeout`. */
const usesPatched = (patch: string) => {
  const program = `
    import timers from "node:timers"
    import { mock } from "node:test"
    ${patch}
    const { setTimeout } = await import(${JSON.stringify(new URL("../../src/process/RealTime.ts", import.meta.url))})
    setTimeout(() => console.log(setTimeout === timers.setTimeout), 1)`
  return JSON.parse(execFileSync(process.execPath, ["--input-type=module", "-e", program], { encoding: "utf8" }))
}

test("keeps a monitoring agent's wrapper", () => {
  expect(usesPatched("const real = timers.setTimeout; timers.setTimeout = (...args) => real(...args)")).toBe(true)
})

test.each([
  "mock.timers.enable()",
  'mock.method(timers, "setTimeout", () => {})',
  "timers.setTimeout = Object.assign(() => {}, { clock: {} })"
])("avoids a fake: %s", (patch) => {
  expect(usesPatched(patch)).toBe(false)
})
