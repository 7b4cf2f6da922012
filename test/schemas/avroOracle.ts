/**
 * `npm run oracle:avro`: compares the verdicts and the printed text with Apache Avro's Java library, on generated pairs
 * of schemas. It downloads Avro, which needs Java and Maven.
 *
 *   --seed N   the first seed (1)     --seeds N   the number of consecutive seeds (1)     --pairs N   per seed (5000)
 *
 * Exit codes: 0 if there is no difference, 1 otherwise.
 */
import { parseArgs } from "node:util"
import { compareWithJava, generatePairs } from "./avroJava.ts"

const { values } = parseArgs({
  options: {
    seed: { type: "string", default: "1" },
    seeds: { type: "string", default: "1" },
    pairs: { type: "string", default: "5000" }
  }
})

const number = (name: keyof typeof values): number => {
  if (/^[1-9]\d{0,8}$/.test(values[name])) return Number(values[name])
  throw new Error(`--${name} needs a positive whole number, not "${values[name]}"`)
}

for (let seed = number("seed"); seed < number("seed") + number("seeds"); seed++) {
  const { counts, differences } = await compareWithJava(generatePairs(seed, number("pairs")))
  const outcomes = Object.keys(counts).sort()
  const lines = [
    `Seed ${seed}: ${differences.length} differences`,
    ...outcomes.map((outcome) => `${String(counts[outcome]).padStart(8)} ${outcome}`),
    ...differences.toSorted((a, b) => a.length - b.length).slice(0, 5)
  ]
  process.stdout.write(`${lines.join("\n")}\n`)
  if (differences.length > 0) process.exitCode = 1
}
