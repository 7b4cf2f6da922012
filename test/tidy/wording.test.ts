import { readFileSync } from "node:fs"
import { expect, it } from "vitest"
import { inSource, PACKAGES } from "./Layers.ts"
import { listFiles, REPOSITORY } from "./Source.ts"
import { FOREIGN_TEXT, wordingProblems } from "./wordingChecks.ts"

it("no code decides from a message, or edits one", { timeout: 120_000 }, () => {
  const paths = listFiles(...PACKAGES.map(inSource))
  expect(paths.filter((path) => path.endsWith(".tsx")).length).toBeGreaterThan(10)
  const files = paths.map((path) => ({ path, text: readFileSync(`${REPOSITORY}/${path}`, "utf8") }))
  expect(wordingProblems(files, FOREIGN_TEXT)).toEqual([])
})

const PATH = "packages/cli/src/a/A.ts"
const CONSTANTS = {
  path: "packages/core/src/text/B.ts",
  text: 'export const FULL = "is full"\nexport const TEXTS = { full: "The disk is full." }\nexport type State = "given up"'
}
const problemsOf = (text: string, path = PATH, exceptions = new Map<string, string>()) =>
  wordingProblems([CONSTANTS, { path, text }], exceptions)

it.each([
  'error.message.includes("ENOSPC")',
  "/ENOSPC/.test(String(error))",
  "PATTERN.exec(response.errorMessage ?? '')",
  "messageOf(thrown).toLowerCase().startsWith(side)",
  "const { message: text } = thrown; text.endsWith(name)",
  "const text = thrown.message.trim(); text.match(PATTERN)",
  "plan.warnings.some((one) => one.includes(name))",
  "for (const one of plan.unknowns) one.split(':')",
  "message.slice(7)",
  'const text = (name) => name + " is full."; text(name).slice(0, -1)',
  'message.replace(/\\.$/, "")',
  'message === "Timeout"',
  'switch (error.message) { case "Timeout": }',
  'switch (stage) { case "Cut over": }',
  'text !== "not found"',
  'text.indexOf("the broker returned")',
  'text.includes(" key")',
  "const rules = [[/did not respond/, 1]]",
  'new RegExp("did not respond").test(text)',
  'new Set(["not found"]).has(text)',
  'const sentenceFor = (name) => name + " is full"; text === sentenceFor(name)',
  'import { FULL } from "@chronik-effect/core/text/B.ts"; text.endsWith(FULL)',
  'import * as B from "../../../core/src/text/B.ts"; text === B.TEXTS.full',
  'text.includes("given up")',
  'text.split(/(?<=\\.) (?=[A-Z"])/)',
  "text.match(/[.?!]\\s+/)",
  'text.indexOf(". ")',
  'text.endsWith(". " + ending)'
])("detects %s", (text) => {
  expect(problemsOf(`\n${text}`)).toEqual([
    expect.stringMatching(/^packages\/cli\/src\/a\/A.ts:2 .*depends on wording/)
  ])
})

it.each([
  'error.reason._tag === "disk-full"',
  'error.code === "ENOSPC"',
  'message === undefined || message === ""',
  'state === "given up"',
  "endSentence(error.message)",
  "message.slice(0, LENGTH_MAX)",
  'message.split("\\n")[0]',
  'topic.startsWith("__")',
  'host.split(".")',
  '"name doc kind".split(" ")',
  'const line = name + " is full"; if (line !== logged) logged = line'
])("accepts %s", (text) => {
  expect(problemsOf(text)).toEqual([])
})

it("exempts the files of frozen texts and single declarations, and reports an unused exception", () => {
  const text = 'export const a = text.includes("is full")\nexport const b = text.includes("is full")'
  expect(problemsOf(text, "packages/client/src/admin/KafkaTexts.ts")).toEqual([])
  const exceptions = new Map(["a", "c"].map((name) => [`cli/a/A.ts#${name}`, "another program's text"]))
  expect(problemsOf(text, PATH, exceptions)).toEqual([
    expect.stringContaining("A.ts:2 (b)"),
    "The exception for cli/a/A.ts#c is unused."
  ])
})
