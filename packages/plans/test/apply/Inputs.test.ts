/** Directories, several files and standard input. */
import { mkdirSync, symlinkSync } from "node:fs"
import { join } from "node:path"
import { startBroker } from "@chronik-effect/testkit/index.ts"
import { expect, test } from "vitest"
import { commandLine } from "../../../../test/support/CommandLine.ts"
import { runCommand } from "../../../../test/support/CommandProcess.ts"
import { INPUT_BYTES_MAX } from "../../src/apply/Inputs.ts"
import { remarkLines } from "../../src/apply/Report.ts"
import { readStateFile } from "../../src/apply/StateFile.ts"
import { directoryWith, fileWith } from "./Files.ts"

const topic = (name: string): string => `topics:\n  ${name}: {}\n`
const read = (...paths: Array<string>) => readStateFile({ paths, env: {} })

test("the documents of all files are joined, and each file finds its own password files", () => {
  const directory = directoryWith({
    "a.yaml": `${topic("a")}---\n# nothing\n---\n${topic("b")}acls: []\n...\n`,
    "c.JSON": '{ "topics": { "c": {} } }',
    "team/d.yml": `${topic("d")}users: { dan: { passwordFile: dan } }`,
    "team/dan": "secret",
    "README.md": "topics: are described here",
    ".gitkeep": "",
    ".git/e.yaml": topic("e")
  })
  const { declared, mistakes, gaps } = read(join(directory, "a.yaml"), directory, fileWith(topic("f")), directory)
  expect([mistakes, gaps]).toEqual([[], []])
  expect([...declared.topics!.keys()]).toEqual(["a", "b", "c", "d", "f"])
  expect([declared.users?.get("dan")?.value, declared.acls, declared.quotas]).toEqual(["secret", [], undefined])
})

test.skipIf(process.platform === "win32")(
  "the files of a mounted ConfigMap are read once, and a cycle of links ends",
  () => {
    const directory = directoryWith({ "..2027/a.yaml": topic("a"), "..2027/team/b.yaml": topic("b") })
    symlinkSync("..2027", join(directory, "..data"))
    for (const name of ["a.yaml", "team"]) symlinkSync(`..data/${name}`, join(directory, name))
    symlinkSync(directory, join(directory, "team", "loop"))
    const { declared, mistakes, gaps } = read(directory)
    expect([mistakes, gaps, [...declared.topics!.keys()]]).toEqual([[], [], ["a", "b"]])
    symlinkSync("..data/gone.yaml", join(directory, "gone.yaml"))
    expect(() => read(directory)).toThrow(/Cannot read the file to apply: ENOENT.*gone\.yaml/)
  }
)

test("every mistake names its file and line, and a repeated entry names both", () => {
  const entries = `${topic("a")}users: { bob: {} }
quotas: [{ user: bob, limits: { producer_byte_rate: 1MB } }]
acls: [{ principal: bob, topic: a, operations: read }]`
  const directory = directoryWith({ "a.yaml": entries, "b.yaml": `\n${entries}`, "c.yaml": "", "d.yaml": "\n\n[" })
  const { sources, mistakes } = read(directory)
  expect(remarkLines(sources, mistakes).map((line) => line.replaceAll(join(directory, "/"), ""))).toEqual([
    "b.yaml:3: a is already in a.yaml:2. Keep only one.",
    "b.yaml:4: bob is already in a.yaml:3. Keep only one.",
    "b.yaml:5: This limit is already in a.yaml:4. Keep only one.",
    expect.stringContaining("c.yaml: The file is empty."),
    expect.stringContaining("d.yaml:3: This is not valid YAML.")
  ])
})

test("a broker rejects standard input", () => {
  expect(() => read("-")).toThrow("A broker cannot apply standard input.")
})

test.each<[string, string | Uint8Array, boolean]>([
  ["CODEOWNERS", "# topics: ask the platform team\n/topics/ @org/kafka\n*.yaml @org/users\n", false],
  ["team/OWNERS", "approvers:\n  - ann\n", false],
  ["LICENSE", "You must show these terms to all users:\n", false],
  ["README", "The topics, users and acls are in a.yaml.", false],
  ["Makefile", "apply:\n\tchronik-effect apply .\n", false],
  [".gitlab-ci.yml", "stages: [check]\n", false],
  [".prettierrc.json", "{}", false],
  [".a.yaml.swp", topic("a"), false],
  ["diagram.png", Uint8Array.of(0x89, 0x50, 0x4e, 0x47, 0, 0xff), false],
  ["CODEOWNERS", topic("b"), true],
  ["b", `# The second team\r\n${topic("b")}`, true],
  ["b.yam", `\ufeff${topic("b")}`, true],
  ["b.txt", Buffer.from(`\ufeff${topic("b")}`, "utf16le"), true],
  ["b.jsonnet", 'local x = 1; { "x-a": x, "acls" : [] }', true],
  ["b.j2", "{% if prod %}\n  users:\n{% endif %}", true],
  [".b.yml", "--- { quotas: [] }", true],
  ["b.yaml.gz", Uint8Array.of(0x1f, 0x8b), true],
  ["b.yml~", "", true]
])("whether %s may have entries, and so prevents pruning", (name, content, isGap) => {
  const directory = directoryWith({ "a.yaml": topic("a"), [name]: content })
  const gaps = isGap ? [{ _tag: "file-skipped", path: join(directory, name) }] : []
  expect(read(directory).gaps.map(({ reason }) => reason)).toEqual(gaps)
})

test.skipIf(process.platform === "win32")("a file that cannot be read may have entries", () => {
  const directory = directoryWith({ "a.yaml": topic("a") })
  symlinkSync("gone", join(directory, "team"))
  expect(read(directory).gaps).toMatchObject([{ reason: { _tag: "file-skipped" } }])
})

test("a file that is too large to search may have entries", () => {
  const directory = directoryWith({ "a.yaml": topic("a"), team: topic("b").padEnd(INPUT_BYTES_MAX + 1) })
  expect(read(directory).gaps).toMatchObject([{ reason: { _tag: "file-skipped" } }])
})

test("pruning rejects a directory that may lack entries", async () => {
  await using broker = await startBroker({ topics: ["a", "b"] })
  const apply = (...words: Array<string>) => commandLine("apply", ...words, "-b", broker.bootstrap)
  for (const [files, reason] of [
    [{}, "has no file to apply"],
    [{ "a.yaml": topic("a"), "b.yaml": "" }, "b.yaml: The file is empty"],
    [{ "a.yaml": topic("a"), "b.yaml.txt": topic("b") }, "b.yaml.txt was not read"],
    [{ "a.yaml": topic("a"), "team/.b.yaml": topic("b") }, ".b.yaml was not read"]
  ] as const) {
    const printed = await apply(directoryWith(files), "--prune", "--yes")
    expect(printed).toMatchObject({ code: 2, stderr: expect.stringContaining(reason) })
  }
  const directory = directoryWith({ "a.yaml": topic("a"), "b.txt": topic("b") })
  expect(await apply(directory)).toMatchObject({ code: 1, stderr: expect.stringContaining("b.txt was not read") })
  const setAside = { "a.yaml": topic("a"), "a.yaml.j2": topic("a"), "README.md": topic("b"), "b.yaml.bak": topic("b") }
  expect(await apply(directoryWith(setAside))).toMatchObject({ code: 0 })
  expect(JSON.parse((await apply(directory, "--json", "--yes")).stdout)).toMatchObject({
    extras: [{ text: "b" }],
    findings: [{ reason: { _tag: "file-skipped", path: join(directory, "b.txt") } }]
  })
  expect((await apply(directory, join(directory, "b.txt"), "--prune", "--yes")).stdout).toBe("No changes.\n")
  const checkout = directoryWith({ "a.yaml": topic("a") })
  mkdirSync(join(checkout, "team"))
  expect(await apply(checkout, "--prune", "--yes")).toMatchObject({
    code: 2,
    stderr: expect.stringContaining(`The directory ${join(checkout, "team")} is empty`)
  })
  expect(await apply(checkout)).toMatchObject({ code: 1, stderr: expect.stringContaining("is empty") })
  expect(JSON.parse((await apply(checkout, "--json", "--yes")).stdout)).toMatchObject({
    extras: [{ text: "b" }],
    findings: [{ reason: { _tag: "directory-empty", path: join(checkout, "team") } }]
  })
})

test("standard input deletes only with an end marker and --yes", async () => {
  await using broker = await startBroker({ topics: ["a", "b"] })
  await broker.produce("a", { value: "kept" })
  const apply = (input: string, ...words: Array<string>) =>
    runCommand(["apply", "-", ...words, "-b", broker.bootstrap], { input })
  const exported = async () => (await commandLine("apply", "--export", "-b", broker.bootstrap)).stdout
  const before = await exported()
  for (const [input, words, code, reason] of [
    ["", ["--prune", "--yes"], 2, "<stdin>: The file is empty"],
    [topic("a"), ["--prune", "--yes"], 2, 'End the input with the line "..."'],
    ["topics:\n  a:\n    configs:\n      retention.ms: 30", ["--yes"], 2, 'End the input with the line "..."'],
    [`${topic("a")}...\n`, ["--prune"], 1, "add --yes"]
  ] as const)
    expect(await apply(input, ...words)).toMatchObject({ code, stderr: expect.stringContaining(reason) })
  expect((await apply(before, "--prune", "--yes")).stdout).toBe("No changes.\n")
  expect(await exported()).toBe(before)
  expect((await apply(topic("c"))).stdout).toMatch(/^Made 1 change/)
  expect((await apply(`${topic("a")}...\n`.replaceAll("\n", "\r"), "--prune", "--yes")).stdout).toBe(
    "Made 2 changes.\n"
  )
})
