/** What `group describe` must say in each ordinary situation. The answers follow from how each client commits. */
import type { Diagnosis } from "@chronik-effect/core/model/StateTexts.ts"

export const CLIENTS = ["kafkajs", "librdkafka", "java"] as const
export type Client = (typeof CLIENTS)[number]

/** Takes the diagnoses of a group's partitions, in their order. */
type Answer = readonly [text: string, isRight: (all: ReadonlyArray<Diagnosis>) => boolean]

export interface Situation {
  readonly partitions: number
  /** The records of each partition at the start. The one at offset 3 is the bad one. */
  readonly records: number
  readonly members?: number
  /** Whether it is judged only after the default poll interval has passed twice. */
  readonly isLate?: true
  /** KafkaJS has no answer if it cannot get into the situation. */
  readonly answers: { readonly kafkajs?: Answer; readonly librdkafka: Answer; readonly java: Answer }
}

const is = ({ reason }: Diagnosis, tag: string): boolean => reason._tag === tag
const isFine = (one: Diagnosis): boolean => one.remedy === undefined && (is(one, "advancing") || is(one, "caught-up"))
/** KafkaJS commits only after a batch, so no fact tells a long batch from a handler that hangs. */
const isInBatch = (one: Diagnosis): boolean =>
  /^No commit for \w+; up to [\d,]+ records are waiting\.$/.test(one.message) && /1\. [^.]*long batch/.test(one.remedy!)

const CAUGHT_UP: Answer = ["caught up", (all) => all.every((one) => is(one, "caught-up"))]
const ADVANCING: Answer = ["advancing, with no remedy", (all) => all.every(isFine) && !CAUGHT_UP[1](all)]
const BLOCKED: Answer = ["blocked by the named transaction", ([one]) => /transaction of "open-/.test(one!.message)]
const STOPPED: Answer = [
  "no member since the last one left",
  ([one]) => is(one!, "no-member") && /last member left/.test(one!.message) && /1\. [^.]*has stopped/.test(one!.remedy!)
]
const isHot = (one: Diagnosis): boolean => /More consumers cannot help.*keys/.test(one.remedy ?? "")
const HOT: Answer = [
  "behind in one partition, so spread the keys",
  ([one, ...rest]) => isHot(one!) && CAUGHT_UP[1](rest)
]
const joining = (offset: number): Answer => [
  `members keep joining at offset ${offset}`,
  ([one]) =>
    new RegExp(`joined \\d+ times without passing offset ${offset}\\..*consume .*--from ${offset} `).test(one!.message)
]

export const SITUATIONS: Readonly<Record<string, Situation>> = {
  backlog: {
    partitions: 4,
    records: 12_000,
    answers: {
      kafkajs: ["advancing, or in a long batch", (all) => all.every((one) => isFine(one) || isInBatch(one))],
      librdkafka: ADVANCING,
      java: ADVANCING
    }
  },
  // The process with librdkafka dies before its first automatic commit.
  poison: { partitions: 1, records: 10, answers: { kafkajs: joining(3), librdkafka: joining(0), java: joining(3) } },
  // librdkafka commits the slow record in the background, and so gets past it.
  slow: {
    partitions: 1,
    records: 10,
    isLate: true,
    answers: { kafkajs: joining(0), librdkafka: CAUGHT_UP, java: joining(0) }
  },
  hot: {
    partitions: 3,
    records: 1,
    members: 3,
    answers: {
      kafkajs: [
        `${HOT[0]}, or in a long batch`,
        ([one, ...rest]) => (isHot(one!) || isInBatch(one!)) && CAUGHT_UP[1](rest)
      ],
      librdkafka: HOT,
      java: HOT
    }
  },
  stopped: { partitions: 1, records: 3, answers: { kafkajs: STOPPED, librdkafka: STOPPED, java: STOPPED } },
  assigns: { partitions: 2, records: 24_000, answers: { librdkafka: ADVANCING, java: ADVANCING } },
  // Java reads uncommitted records by default.
  open: { partitions: 1, records: 3, answers: { kafkajs: BLOCKED, librdkafka: BLOCKED, java: CAUGHT_UP } }
}
