/**
 * Runs a folder's text scenarios as tests (`rewrite.ts` describes the format). `REWRITE=1` writes the current traces to
 * the files. Commit a rewrite only if you understand the change.
 */
import { readdirSync, readFileSync, writeFileSync } from "node:fs"
import { expect, test } from "vitest"
import { rewrite, type TextScenario } from "./rewrite.ts"

/** Defines a test for each `.txt` file in the folder. */
export const testScenarios = (folder: URL, begin: () => TextScenario): void => {
  for (const name of readdirSync(folder).filter((file) => file.endsWith(".txt"))) {
    test(`scenario ${name}`, () => {
      const file = new URL(name, folder)
      const source = readFileSync(file, "utf8")
      const now = rewrite(source, begin())
      if (process.env.REWRITE === "1") writeFileSync(file, now)
      else expect(now).toBe(source)
    })
  }
}
