/** The package publishes the declarations that its entries reach, and no others. */
import { expect, it } from "vitest"
import { Declarations } from "../../packages/cli/build/Declarations.ts"

const MODULES: Readonly<Record<string, string>> = {
  entry: 'export type { Topic as Stream } from "./topic";\nexport * from "./all";',
  all: 'export declare const start: () => import("./record").Row;',
  topic: [
    'import type { Effect } from "effect";',
    'import type { Row, Unused } from "./record";',
    "type Hidden = ReadonlyArray<Row>;",
    "/** A topic’s records. */",
    "export interface Topic { readonly records: Hidden }",
    "export declare function records(unused: Unused): Effect.Effect<Topic>;"
  ].join("\n"),
  record: "export interface Row {}\nexport interface Unused {}"
}

const declarations = new Declarations(
  (module) => MODULES[module]!,
  (_, specifier) => (specifier.startsWith("./") ? specifier.slice(2) : undefined)
)

it("keeps a public type with its comment and imports, and drops an internal function named like its member", () => {
  const { texts, packages } = declarations.reach(["entry"])
  expect(texts.get("topic")?.split("\n")).toEqual([
    'import { Row } from "./record";',
    "type Hidden = ReadonlyArray<Row>;",
    "/** A topic’s records. */",
    "export interface Topic { readonly records: Hidden }",
    "export {};",
    ""
  ])
  expect(texts.get("record")).toBe("export interface Row {}\nexport {};\n")
  expect(texts.get("all")).toContain("start")
  expect(packages.size).toBe(0)
})

it("tells how a public type reaches another package", () => {
  expect([...declarations.reach(["topic"]).packages]).toEqual([["effect", ["topic#records", "topic#Effect"]]])
})
