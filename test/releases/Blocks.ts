/** Finds the JavaScript and TypeScript blocks in a release's manual, and decides how each is checked. */
import { globSync, readFileSync } from "node:fs"
import { join } from "node:path"
import { isGuide } from "../manual/Page.ts"

export type Treatment =
  | { readonly kind: "fragment" | "compiles"; readonly reason: string }
  /** A program that never exits is stopped once it has printed `until`. */
  | { readonly kind: "node"; readonly until?: string }
  /** An excerpt runs as the body of a test. A setup is a global setup of Vitest. */
  | { readonly kind: "vitest" | "excerpt" | "setup" | "jest" | "playwright" }

export interface Block {
  readonly page: string
  readonly line: number
  readonly extension: "js" | "ts"
  readonly text: string
  readonly treatment: Treatment
}

const fragment = (reason: string): Treatment => ({ kind: "fragment", reason })
const compiles = (reason: string): Treatment => ({ kind: "compiles", reason })

/** The first rule that matches a block's page and text decides. Any other block runs with Node. */
const RULES: ReadonlyArray<readonly [RegExp, Treatment]> = [
  [/^docs\/reference\/(admin|testing)-api\.md/, fragment("a generated signature, whose names are in names.txt")],
  [/from "@testcontainers\/|^new Kafka\(.*\n$(?![\s\S])/m, fragment("it uses only another package")],
  [/from "node:test"/, { kind: "node" }],
  [/from "@playwright\/test"/, { kind: "playwright" }],
  [/\/testing\/jest"|require\([\s\S]*^test\(/m, { kind: "jest" }],
  [/^export default async function setup/m, { kind: "setup" }],
  [/^beforeAll\(/m, compiles("it has hooks, but no test")],
  [/^(test|it)[.(]/m, { kind: "vitest" }],
  [/broker\.group\(|^const \[sent\] = /m, compiles("it waits for the reader's own service")],
  [/^docs\/(testing\/|security\.md)|^(?![\s\S]*\nimport )/, { kind: "excerpt" }],
  [/^README\.md(?![\s\S]*"kafkajs")[\s\S]*new Kafka\(/, { kind: "excerpt" }],
  [/^docs\/getting-started\.md[\s\S]*consumer\.run/, { kind: "node", until: "carol ordered a chair" }],
  [/^docs\/queue\.md[\s\S]*(SIGTERM|Effect\.never)/, { kind: "node", until: "alice@example.com" }]
]

const FENCED = /^[ >]*```([cm]?[jt]sx?|javascript|typescript)\b.*\n([\s\S]*?)^[ >]*```$/gm

const allBlocksOf = (checkout: string): ReadonlyArray<Block> =>
  globSync(["README.md", "{docs,examples}/**/*.md"], { cwd: checkout })
    .sort()
    .flatMap((page) => {
      const content = readFileSync(join(checkout, page), "utf8")
      return Array.from(
        content.matchAll(FENCED),
        ({ 1: language, 2: text, index }): Block => ({
          page,
          line: content.slice(0, index).split("\n").length,
          extension: language!.includes("j") ? "js" : "ts",
          text: text!,
          treatment: RULES.find(([pattern]) => pattern.test(`${page}\n${text}`))?.[1] ?? { kind: "node" }
        })
      )
    })

/** Leaves runnable guides to their runner, except for the test frameworks that it lacks. */
export const blocksOf = (checkout: string): ReadonlyArray<Block> =>
  allBlocksOf(checkout).filter(
    ({ page, treatment }) => !isGuide(page) || ["jest", "playwright"].includes(treatment.kind)
  )
