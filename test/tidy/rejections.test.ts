import { readFileSync } from "node:fs"
import { expect, it } from "vitest"
import { bareRejectionProblems } from "./rejectionChecks.ts"
import { listFiles } from "./Source.ts"

it("every test of a rejection asserts its reason", () => {
  const paths = listFiles("packages", "test").filter((path) => /(^|\/)test\/(?!tidy\/rejection)/.test(path))
  expect(paths.length).toBeGreaterThan(100)
  const textOf = (path: string) => readFileSync(new URL(`../../${path}`, import.meta.url), "utf8")
  expect(paths.flatMap((path) => bareRejectionProblems(path, textOf(path)))).toEqual([])
})

it.each([
  "expect(run).toThrow()",
  "await expect(run()).rejects.toThrowError(Error)",
  "await expect(run()).rejects.toBeDefined()",
  "expect(Exit.isFailure(exit)).toBe(true)",
  "expect(Result.isSuccess(parse(text))).toBe(false)",
  'expect(exit._tag).toBe("Failure")',
  "expect(response.errorCode).not.toBe(ErrorCode.NONE)",
  "expect((await run()).code).toBe(1)",
  "expect(await run()).toMatchObject({ code: 2 })"
])("detects %s", (text) => {
  expect(bareRejectionProblems("a.ts", `\n${text}`)).toEqual([expect.stringContaining("a.ts:2 accepts any failure")])
})

it.each(["expect(run).not.toThrow()", 'expect(run).toThrow("too large")'])("accepts %s", (text) => {
  expect(bareRejectionProblems("a.ts", text)).toEqual([])
})
