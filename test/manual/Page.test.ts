import { expect, it } from "vitest"
import { stepsOf } from "./Page.ts"

const block = (language: string, text: string): string => `\`\`\`${language}\n${text}\n\`\`\`\n`
const [COMMAND, OUTPUT] = [block("sh", "ls"), block("text", "a")]

it("gives a command its markers and its output, across prose", () => {
  expect(stepsOf(`<!-- fails -->\n${COMMAND}Prose.\n<!-- varies: ^a -->\n${OUTPUT}${COMMAND}`)).toMatchObject([
    { line: 2, text: "ls\n", markers: new Set(["fails"]), output: { text: "a\n", varies: "^a" } },
    { line: 10, markers: new Set() }
  ])
})

it("saves a block only if its first line has nothing but a file name", () => {
  expect(stepsOf(block("yaml", "# conf/a.yaml\nb: 1") + block("ts", "// Uses a.ts\nf()"))).toMatchObject([
    { kind: "file", name: "conf/a.yaml", text: "b: 1\n" },
    { kind: "command", language: "ts" }
  ])
})

it("reads setups, stops and blocks that do not run", () => {
  expect(stepsOf(`<!-- setup background: a\nb -->\n<!-- stop -->\n<!-- not run: Docker -->\n${COMMAND}`)).toMatchObject(
    [{ text: "a\nb", markers: new Set(["setup", "background"]) }, { kind: "stop" }, { kind: "not run" }]
  )
})

it("reads a block in a list, and no marker inside a block", () => {
  expect(stepsOf(block("sh", "<!-- stop -->").replace(/^/gm, "   "))).toMatchObject([{ text: "<!-- stop -->\n" }])
})

it.each([
  [OUTPUT, "Nothing checks"],
  [COMMAND + OUTPUT + OUTPUT, "Nothing checks"],
  [`${COMMAND}<!-- not run: Docker -->\n${COMMAND}${OUTPUT}`, "Nothing checks"],
  [COMMAND + block("ts", "// a.ts\nf()") + OUTPUT, "Nothing checks"],
  [block("console", "$ ls"), "Nothing checks"],
  ["<!-- not run -->", "is not a marker"],
  ["<!-- in background -->", "is not a marker"],
  [`${COMMAND}<!-- eventually -->\n${OUTPUT}`, "does not apply"]
])("finds the mistake in %j", (page, reason) =>
  expect(stepsOf(page).at(-1)).toMatchObject({ kind: "mistake", message: expect.stringContaining(reason) })
)
