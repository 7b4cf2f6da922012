import { expect, it } from "vitest"
import { backupSizeText } from "../../src/text/Units.ts"

it("shows only an empty backup as empty", () => {
  expect([0, 70, 49_000, 2e6].map(backupSizeText)).toEqual(["0 kB", "1 kB", "49 kB", "2.0 MB"])
})
