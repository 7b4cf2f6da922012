/**
 * Tests Kafka Streams with `exactly_once_v2`. A word count program is killed twice, each time when one part of the
 * words is committed and the next part is in open transactions.
 *
 * The second run finds its state directory and fences the producers of the first run. The third run has no state
 * directory, restores the state from its changelog, and waits until the open transactions of the second run have timed
 * out.
 */
import { deepEqual, equal } from "node:assert/strict"
import { mkdtempSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { type Cases, missingProgram } from "../Suite.ts"
import { readers } from "./committed.ts"
import type { JavaTools } from "./JavaTools.ts"

const TOPIC = "org.apache.kafka.tools.TopicCommand"
const PROGRAM = join(import.meta.dirname, "programs", "WordCount.java")
const LINES = 5_000
const WORDS_A_LINE = 4
const WORDS = LINES * WORDS_A_LINE
/** The lines are produced in four parts. */
const PART = WORDS / 4
const VOCABULARY = 37

/** Lines of a few words. All words occur equally often, give or take one. */
const lines = Array.from({ length: LINES }, (_, line) =>
  Array.from({ length: WORDS_A_LINE }, (_, at) => `word${(line * WORDS_A_LINE + at) % VOCABULARY}`).join(" ")
)

/** Returns the counts that a read_committed consumer must see for each word, in order: 1 up to the word's total. */
const expected = (): ReadonlyMap<string, ReadonlyArray<number>> => {
  const counts = new Map<string, Array<number>>()
  for (const word of lines.flatMap((line) => line.split(" "))) {
    const before = counts.get(word)
    if (before === undefined) counts.set(word, [1])
    else before.push(before.length + 1)
  }
  return counts
}

const countsOf = (printed: string): ReadonlyMap<string, ReadonlyArray<number>> => {
  const counts = new Map<string, Array<number>>()
  for (const line of printed.trimEnd().split("\n")) {
    const [word, count] = line.split("\t") as [string, string]
    const before = counts.get(word)
    if (before === undefined) counts.set(word, [Number(count)])
    else before.push(Number(count))
  }
  return counts
}

export const streamsCases = async (cases: Cases, tools: JavaTools): Promise<void> => {
  await cases.add("Kafka Streams counts each word exactly once if it is killed twice during transactions", async () => {
    if (!tools.has("kafka-streams")) throw missingProgram("The jar folder does not contain kafka-streams.")
    for (const topic of ["lines", "counts"]) await tools.admin(TOPIC, "--create", "--topic", topic, "--partitions", "4")
    const say = (part: number) => tools.produce("lines", lines.slice((part * LINES) / 4, ((part + 1) * LINES) / 4))
    const scratch = mkdtempSync(join(tmpdir(), "chronik-streams-"))
    const start = (directory: string) =>
      tools.start(PROGRAM, [tools.bootstrap, "word-count", "lines", "counts", join(scratch, directory)])
    const { committed, written, end } = readers(tools, "counts")
    let heard = ""
    let all = 0
    await say(0)
    try {
      for (const next of [1, 2]) {
        const killed = start("kept")
        try {
          heard += await committed(PART)
          await say(next)
          // This record is in the middle of the part, and is not committed for another two seconds.
          await written(`word0\t${Math.floor(((next + 0.5) * PART) / VOCABULARY)}`)
        } finally {
          await killed.end("SIGKILL")
        }
      }
      await say(3)
      const last = start("lost")
      heard += await committed(2 * PART).finally(() => last.end())
      deepEqual(countsOf(heard), expected())
      equal(await committed(1, 5_000), "", "a count after the last one")
    } finally {
      rmSync(scratch, { recursive: true, force: true })
      all = await end()
    }
    equal(all > WORDS, true, `${all} counts were written, including those of aborted transactions`)
  })
}
