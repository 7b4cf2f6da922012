/**
 * What ACLs and quotas share. The state records an entry before it is written and until it is removed, so no crash
 * makes a copy look like one of the target's own entries, which never change.
 */

import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { isLacked, orRefusal } from "@chronik-effect/client/connection/Refusal.ts"
import { ErrorCode, errorName } from "@chronik-effect/core/model/ErrorCode.ts"
import { chunksOf } from "effect/Array"
import * as Effect from "effect/Effect"
import * as Schema from "effect/Schema"
import type { Follower, Mirror, PlanPart, Topics } from "./Mirror.ts"
import { failureOf, listing, type MirrorReason, mirrorText } from "./MirrorReason.ts"

export interface Entry {
  /** The key in the state. */
  readonly id: string
  readonly value: number
}

export interface Review extends Partial<PlanPart> {
  readonly apply?: Effect.Effect<void, ClientError>
}

const REQUEST_ENTRIES_MAX = 500
const Values = Schema.Array(Schema.Number)

/** Returns one line about all `items`, or none if there are none. */
export const naming = (what: string, items: ReadonlyArray<string>, advice = ""): ReadonlyArray<string> =>
  items.length === 0 ? [] : [listing(what, advice)({ names: items })]

/** Makes a follower that states each difference once: in the plan, or else as a warning. */
export function reviewing(mirror: Mirror, review: (topics?: Topics) => Effect.Effect<Review, ClientError>): Follower {
  let stated: ReadonlyArray<string> = []
  let unknown: ReadonlyArray<MirrorReason> = []
  return {
    plan: Effect.map(review(), ({ counts = {}, differences = [], unknowns = [], problems = [] }) => {
      stated = [...differences, ...unknowns.map(mirrorText)]
      return { counts, differences: stated, unknowns, problems }
    }),
    unknowns: () => unknown,
    sync: Effect.fnUntraced(function* (topics) {
      const { differences = [], unknowns = [], problems = [], apply = Effect.void } = yield* review(topics)
      const lines = [...differences, ...unknowns.map(mirrorText)]
      for (const line of lines) if (!stated.includes(line)) mirror.warn(line)
      stated = lines
      unknown = unknowns
      const refusal = yield* orRefusal(apply)
      return refusal ? [...problems, { _tag: "change-rejected", detail: refusal.message }] : problems
    })
  }
}

export const isCopy = ({ state }: Mirror, { id, value }: Entry): boolean =>
  state.get(id, Values)?.includes(value) === true

/** Returns the entries of both sides, or else why nothing can follow. */
export const readEntries = Effect.fnUntraced(function* <A extends Entry>(
  mirror: Mirror,
  kind: "ACLs" | "quotas",
  list: (client: KafkaClient) => Effect.Effect<ReadonlyArray<A>, ClientError>
): Effect.fn.Return<Review | Record<"source" | "target", ReadonlyMap<string, A>>, ClientError> {
  // In this order, `mirror` does not undo what a concurrent cutover has just copied or removed.
  const target = yield* orRefusal(list(mirror.target))
  const source = yield* orRefusal(list(mirror.source))
  if (!("code" in target) && target.length > 0) yield* mirror.state.refresh
  if ("code" in source) {
    const isOpen = source.code === ErrorCode.SECURITY_DISABLED
    if (isOpen && "code" in target && target.code === source.code) return {}
    // Kafka's own message differs for each request.
    const error = source.kind === "broker" ? errorName(source.code) : source.kind
    const isOffered = !isLacked(source) || source.code === ErrorCode.CLUSTER_AUTHORIZATION_FAILED
    const reason: MirrorReason = isOpen
      ? { _tag: "only-target-has-authorizer" }
      : { _tag: "source-settings-unreadable", kind, error, isOffered }
    // Earlier copies may have been revoked since.
    if (!("code" in target) && target.some((one) => isCopy(mirror, one))) return { problems: [reason] }
    return isOpen ? { differences: [mirrorText(reason)] } : { unknowns: [reason] }
  }
  const byId = (all: ReadonlyArray<A>) => new Map(all.map((one) => [one.id, one]))
  if (!("code" in target)) return { source: byId(source), target: byId(target) }
  return target.code === ErrorCode.SECURITY_DISABLED
    ? { differences: ["The target has no authorizer, so no ACL is copied."] }
    : { problems: [{ _tag: "target-settings-unreadable", kind, ...failureOf(target) }] }
})

/** Sets or removes entries with `write`. `present` has the target's entries. */
export const changeEntries = Effect.fnUntraced(function* <A extends Entry>(
  { state }: Mirror,
  present: ReadonlyMap<string, A>,
  change: "set" | "remove",
  entries: ReadonlyArray<A>,
  write: (some: ReadonlyArray<A>) => Effect.Effect<unknown, ClientError>
): Effect.fn.Return<void, ClientError> {
  for (const some of chunksOf(entries, REQUEST_ENTRIES_MAX)) {
    yield* state.set(some.map(({ id, value }) => [id, [...new Set([value, present.get(id)?.value ?? value])]]))
    yield* write(some)
    yield* state.set(some.map(({ id, value }) => [id, change === "set" ? [value] : undefined]))
  }
})
