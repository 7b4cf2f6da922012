/**
 * Reads `cases.md`, which lists the cases that differ from Kafka and the cases that do not apply, and judges results
 * by it.
 */
import { readFileSync } from "node:fs"
import type { Case } from "../Suite.ts"
import type { Result } from "./Worker.ts"

const REASON_CHARACTERS_MAX = 600

export interface Entry {
  /** A class, a method as `Class.method`, or one case of a method as `Class.method[1]`. */
  readonly name: string
  /** The heading that the entry is under. */
  readonly reason: string
}

export interface CaseList {
  readonly differences: ReadonlyArray<Entry>
  readonly notApplicable: ReadonlyArray<Entry>
}

/** An item of a list is a class. The items below it are its methods, and without them it stands for all of them. */
const entriesOf = (group: string): ReadonlyArray<Entry> =>
  [...group.matchAll(/^- `(.+)`((?:\n {2}- `.+`)*)$/gm)].flatMap(([, className, items]) => {
    const methods = [...items!.matchAll(/`(.+)`/g)].map(([, method]) => `${className}.${method}`)
    return (methods.length === 0 ? [className!] : methods).map((name) => ({ name, reason: group.split("\n")[0]! }))
  })

export const readCaseList = (): CaseList => {
  const parts = readFileSync(new URL("./cases.md", import.meta.url), "utf8")
    .replaceAll("\r", "")
    .split(/^## /m)
  const part = (title: string): ReadonlyArray<Entry> =>
    parts.filter((text) => text.startsWith(`${title}\n`)).flatMap((text) => text.split(/^### /m).flatMap(entriesOf))
  return { differences: part("Differences"), notApplicable: part("Cases that do not apply") }
}

/** Returns the name of a case's method. */
export const withoutNumber = (name: string): string => name.replace(/\[\d+\]$/, "")

/** Returns whether the name of an entry stands for a method or a case. */
export const covers = (entry: string, name: string): boolean =>
  name === entry || withoutNumber(name) === entry || name.startsWith(`${entry}.`)

const judgeCase = (name: string, { status, reason, seconds }: Result, list: CaseList): Case => {
  const listed = list.differences.find((entry) => covers(entry.name, name))?.reason
  if (status === "passed") {
    const remark = listed === undefined ? "" : `passes now, but cases.md lists it under "${listed}"`
    return { name, outcome: "passed", reason: remark, seconds }
  }
  if (status === "failed" && listed !== undefined) return { name, outcome: "skipped", reason: listed, seconds }
  return { name, outcome: "failed", reason: reason.slice(0, REASON_CHARACTERS_MAX), seconds }
}

/** Returns a verdict for each case of a method. The cases are numbered if there are several. */
export const judge = (method: string, results: ReadonlyArray<Result>, list: CaseList): ReadonlyArray<Case> =>
  results.map((result, i) => judgeCase(results.length > 1 ? `${method}[${i + 1}]` : method, result, list))
