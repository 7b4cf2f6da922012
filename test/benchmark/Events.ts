/**
 * JSON events that compress like an application's: repeated field names and words, and random ids and numbers.
 */
import { appendFileSync, writeFileSync } from "node:fs"
import { join } from "node:path"
import { Prng } from "@chronik-effect/core/base/Prng.ts"

/** Each line of the files is a key, `KEY_DELIMITER` and an event. */
export interface Events {
  /** The file with the distinct events. */
  readonly sample: string
  /** The file with the whole load, which repeats the sample. */
  readonly all: string
  readonly count: number
  readonly megabytes: number
}

export const KEY_DELIMITER = "|"

/** The sample is much larger than a batch, so a codec gains nothing from the repetition. */
const SAMPLE_EVENTS = 30_000
const LETTERS = [..."etaoinshrdlu"]

const times = <A>(length: number, make: (i: number) => A): ReadonlyArray<A> => Array.from({ length }, (_, i) => make(i))

/** Writes about `megabytes` of events, and the same ones in every run. */
export function writeEvents(folder: string, megabytes: number): Events {
  const random = new Prng(1)
  const hex = (digits: number): string => times(digits, () => random.below(16).toString(16)).join("")
  const words = times(500, () => times(random.between(3, 9), () => random.pick(LETTERS)).join(""))
  const event = (i: number): object => ({
    id: hex(32),
    type: random.pick(["created", "paid", "shipped"]),
    at: 1_790_000_000_000 + 7 * i,
    customer: { id: random.below(1_000_000), country: random.pick(["DE", "US", "JP", "BR"]) },
    amount: random.below(50_000) / 100,
    items: times(2, () => ({ sku: random.pick(words), count: random.below(9) })),
    note: times(6, () => random.pick(words)).join(" ")
  })
  const text = times(SAMPLE_EVENTS, (i) => `${hex(10)}${KEY_DELIMITER}${JSON.stringify(event(i))}\n`).join("")
  const copies = Math.max(1, Math.round((megabytes * 1e6) / text.length))
  const [sample, all] = [join(folder, "sample-events"), join(folder, "events")]
  writeFileSync(sample, text)
  for (let copy = 0; copy < copies; copy++) appendFileSync(all, text)
  return { sample, all, count: copies * SAMPLE_EVENTS, megabytes: (copies * text.length) / 1e6 }
}
