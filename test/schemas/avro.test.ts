/** Runs a part of the first seed of `npm run oracle:avro`. */
import { expect, it } from "vitest"
import { compareWithJava, generatePairs } from "./avroJava.ts"

it("agrees with Apache Avro's Java library on 1,000 pairs of schemas", async () => {
  const { counts, differences } = await compareWithJava(generatePairs(Number(process.env.SEED ?? 1), 1_000))
  expect(differences.slice(0, 3)).toEqual([])
  expect(counts.compatible).toBeGreaterThan(300)
  expect(counts.incompatible).toBeGreaterThan(300)
  expect(counts["Java's check passes, but its reader fails"]).toBeGreaterThan(30)
  expect(counts["stricter than Java's reader"] ?? 0).toBeLessThan(5)
  expect(counts.invalid).toBeGreaterThan(60)
})
