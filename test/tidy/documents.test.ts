/** Every link, path and command in the documentation works. */
import { readdirSync } from "node:fs"
import { join } from "node:path"
import { describe, expect, it } from "vitest"
import { isGuide } from "../manual/Page.ts"
import {
  brokenCommands,
  brokenLinks,
  earlierBuilds,
  linksOf,
  missingPaths,
  namedCommits,
  REPOSITORY,
  read,
  staleExamples,
  unknownFlags
} from "./Documents.ts"
import { listFiles } from "./Source.ts"

const markdownIn = (folder: string, recursive: boolean) =>
  readdirSync(join(REPOSITORY, folder), { recursive, encoding: "utf8" })
    .filter((name) => name.endsWith(".md"))
    .map((name) => join(folder, name).replaceAll("\\", "/"))

const PAGES = [...markdownIn(".", false), ...markdownIn("docs", true), "examples/README.md"]
/** The pages for contributors, and those on benchmarks and scanners, also name the flags of other programs. */
const USER_PAGES = PAGES.filter((page) => !/internals|CONTRIBUTING|performance|SECURITY/.test(page))
const INDEX = "docs/README.md"
/** Only these pages tell what has changed between builds. */
const UPGRADE_PAGES = ["CHANGELOG.md", "docs/reference/upgrades.md"]

const pagesLinkedFrom = (page: string): ReadonlyArray<string> =>
  linksOf(page, read(page)).map((link) => link.replace(/#.*/, ""))

describe("the documentation", () => {
  it.each(PAGES)("%s has no broken link, path, command or example", (page) => {
    const text = read(page)
    expect({
      links: brokenLinks(page, text),
      paths: missingPaths(text),
      commands: brokenCommands(text),
      flags: USER_PAGES.includes(page) ? unknownFlags(text) : [],
      examples: staleExamples(text)
    }).toEqual({ links: [], paths: [], commands: [], flags: [], examples: [] })
  })

  it("names a commit only in the steps of an upgrade", () => {
    const pages = PAGES.filter((page) => !UPGRADE_PAGES.includes(page))
    expect(pages.flatMap((page) => namedCommits(read(page)).map((commit) => `${page}: ${commit}`))).toEqual([])
  })

  it("mentions an earlier build in no guide but the one on upgrades", () => {
    const guides = [...PAGES.filter(isGuide), "README.md", "docs/performance.md"]
    const pages = guides.filter((page) => page !== "docs/upgrades.md")
    expect(pages.flatMap((page) => earlierBuilds(read(page)).map((words) => `${page}: ${words}`))).toEqual([])
  })

  it("has programs for KafkaJS only in the guide on leaving it", () => {
    const usesKafkaJs = (page: string) =>
      (read(page).match(/^ *```\w+\n[\s\S]*?^ *```$/gm) ?? []).some((code) => /["']kafkajs["']|new Kafka\(/.test(code))
    expect(PAGES.filter(usesKafkaJs)).toEqual(["docs/leaving-kafkajs.md"])
  })

  it("links to the index from the README", () => {
    expect(pagesLinkedFrom("README.md")).toContain(INDEX)
  })

  it("links to every page from the index, and to the internals from CONTRIBUTING.md", () => {
    const isLinked = (page: string): boolean =>
      pagesLinkedFrom(page.startsWith("docs/internals/") ? "CONTRIBUTING.md" : INDEX).includes(page)
    expect(PAGES.filter((page) => page !== "README.md" && page !== INDEX && !isLinked(page))).toEqual([])
  })

  it("shows every example program of the admin client", () => {
    const folder = "test/install/projects/admin"
    const programs = readdirSync(join(REPOSITORY, folder)).filter((name) => name.endsWith(".ts") && name !== "run.ts")
    const text = PAGES.map(read).join("\n")
    expect(programs.filter((name) => !text.includes(`<!-- file: ${folder}/${name} -->`))).toEqual([])
  })

  it("runs the commands of the workflow for pull requests", () => {
    const text = read("docs/apply.md")
    const commands = [...text.matchAll(/ run: (npx .*)/g)].map(([, command]) => command)
    const scripts = [...text.matchAll(/^```sh\n(.*?)^```$/gms)].flatMap(([, script]) => script!.split("\n"))
    expect([commands.length, commands.filter((command) => !scripts.includes(command!))]).toEqual([3, []])
  })

  it("has every page that the code or the monitoring files point to", () => {
    const shipped = ["monitoring/alerts.yml", "monitoring/grafana.json", "Dockerfile", "deploy/chronik.service"]
    const files = [...listFiles("packages", "test"), ...shipped]
    const broken = files.flatMap((file) =>
      [...read(file).matchAll(/\bdocs\/[\w/-]+\.md(?:#[\w-]+)?/g)]
        .flatMap(([target]) => brokenLinks("README.md", `[page](${target})`))
        .map((target) => `${file}: ${target}`)
    )
    expect(broken).toEqual([])
  })
})

describe("the checks", () => {
  it("find a missing file and a missing heading", () => {
    const text = "[a](nowhere.md) [b](../README.md#nowhere) [c](../README.md#chronik-effect) [d](https://example.com)"
    expect(brokenLinks("test/page.md", text)).toEqual(["test/nowhere.md", "README.md#nowhere"])
  })

  it("find commits and earlier builds in sentences, but not in code, comments or the targets of links", () => {
    const text =
      "Build 1a2b3c4d took 1048576 ms, unlike an older\nrelease. `2b3c4d5e` <!-- 3c4d5e6 --> [a](b.md#4d5e6f7)"
    expect([namedCommits(text), earlierBuilds(text)]).toEqual([["1a2b3c4d"], ["older release"]])
  })

  it("find missing paths in full and short form", () => {
    const missing = ["packages/core/src/nowhere.ts", "core/nowhere", "raft/Nowhere.ts", "Nowhere.ts"]
    const present = ["test/tidy", "core/raft", "raft/Raft.ts", "01_Fetch.ts"]
    expect(missingPaths([...missing, ...present].map((path) => `\`${path}\``).join(" "))).toEqual(missing)
  })

  it.each([
    "`npm run nothing`",
    "`npm run bench -- nothing`",
    "`topic destroy`",
    "`serve --nothing`",
    "```sh\nnpx chronik-effect topic create\n```",
    "```sh\necho a | CHRONIK_X=1 npx chronik-effect produce t \\\n  --nothing\n```"
  ])("find the broken command in %j", (text) => expect(brokenCommands(text)).toHaveLength(1))

  it("accept pipes, redirections, comments and commands named without arguments", () => {
    const text = "`topic create`\n```sh\necho 'a b' | npx chronik-effect produce t > out 2>&1 # --nothing\n```"
    expect(brokenCommands(text)).toEqual([])
  })

  it("find an unknown flag and an example that differs from its file", () => {
    expect(unknownFlags("`--nothing` `--data-dir DIR`")).toEqual(["--nothing"])
    expect(staleExamples("<!-- file: tsconfig.json -->\n```json\n{}\n```")).toEqual(["tsconfig.json"])
  })
})
