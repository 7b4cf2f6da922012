/** What a copy has assumed about its source. It is saved before the copy acts on it, so that every cutover reports it. */
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type * as Effect from "effect/Effect"
import * as Schema from "effect/Schema"
import type { Topics } from "../state/Mirror.ts"
import type { MirrorReason } from "../state/MirrorReason.ts"
import type { MirrorState } from "../state/State.ts"

const Doubt = Schema.Struct({
  /**
   * `gap`: the source returned nothing from `from` up to `end` (exclusive).
   * `jump`: a source without topic ids started at `end` when the copy ended at `from`, so it may have another topic.
   */
  kind: Schema.Literals(["gap", "jump"]),
  from: Schema.Number,
  end: Schema.Number
})
export type Doubt = typeof Doubt.Type

const Doubts = Schema.Array(Doubt)

/** A partition of the target. */
type Place = { readonly topicId: string; readonly partition: number }

const keyOf = ({ topicId, partition }: Place): string => `doubts/${topicId}/${partition}`

export const doubtsOf = (state: MirrorState, place: Place): ReadonlyArray<Doubt> =>
  state.get(keyOf(place), Doubts) ?? []

/** A jump replaces the one before it, which keeps the list short. */
export function setDoubt(
  state: MirrorState,
  place: Place,
  doubt: Doubt,
  isOpen: boolean
): Effect.Effect<void, ClientError> {
  const isReplaced = ({ kind, from }: Doubt): boolean =>
    kind === doubt.kind && (kind === "jump" ? from <= doubt.from : from === doubt.from)
  // It is lazy, so a write that has to wait undoes no other one.
  function* entries(): Iterator<readonly [string, unknown]> {
    const doubts = [...doubtsOf(state, place).filter((one) => !isReplaced(one)), ...(isOpen ? [doubt] : [])]
    yield [keyOf(place), doubts.length > 0 ? doubts : undefined]
  }
  return state.set({ [Symbol.iterator]: entries })
}

export const doubtReason = (topic: string, partition: number, { kind, from, end }: Doubt): MirrorReason => ({
  _tag: `${kind}-assumed`,
  topic,
  partition,
  from,
  end
})

export const doubtReasons = (state: MirrorState, topics: Topics["moved"]): ReadonlyArray<MirrorReason> =>
  topics.flatMap(({ name, targetId: topicId, partitions }) =>
    [...Array(partitions).keys()].flatMap((partition) =>
      doubtsOf(state, { topicId, partition }).map((doubt) => doubtReason(name, partition, doubt))
    )
  )
