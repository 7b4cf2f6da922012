/**
 * Splits a decoded request of any API into its parts. A part is the smallest unit that can fail on its own: a
 * partition, a topic, a group or another entry. A request without such entries is a single part.
 */
import type { ApiName } from "@chronik-effect/core/protocol/ApiNames.ts"
import type { RequestMatch } from "./FaultRule.ts"
import { LAYOUTS, type Level, SELF } from "./Layouts.ts"

/** A decoded message or one of its entries. */
export type Struct = Readonly<Record<string, unknown>>

export interface Subjects {
  readonly group?: string | undefined
  readonly transactionalId?: string | undefined
  readonly topic?: string | undefined
  readonly partition?: number | undefined
  readonly offset?: number | undefined
}

export interface Step {
  readonly level: Level
  readonly entry: unknown
}

export interface Part extends Subjects {
  /** The request's entries that lead to this part, from the outermost inward. */
  readonly path: ReadonlyArray<Step>
}

/** Returns the name of a topic id, or undefined if there is no such topic. */
export type TopicNames = (topicId: string) => string | undefined

const TOPIC_RESOURCE = 2
const TRANSACTION_KEY = 1

// The layouts name the fields, and a test checks them against the descriptors. That makes these casts safe.
export const fieldOf = (entry: unknown, name: string): unknown => (name === SELF ? entry : (entry as Struct)[name])
export const listOf = (entry: unknown, name: string): ReadonlyArray<unknown> =>
  (fieldOf(entry, name) as ReadonlyArray<unknown> | null | undefined) ?? []

export const textOf = (value: unknown): string | undefined =>
  typeof value === "string" && value !== "" ? value : undefined
const numberOf = (value: unknown): number | undefined => (typeof value === "number" ? value : undefined)

/** Returns whether a part of a ShareFetch or ShareAcknowledge request acknowledges records. */
export const acknowledges = ({ path }: Part): boolean =>
  path.some(({ entry }) => listOf(entry, "acknowledgementBatches").length > 0)

const coordinatorKey = (request: Struct, key: unknown): Subjects =>
  request.keyType === TRANSACTION_KEY ? { transactionalId: textOf(key) } : { group: textOf(key) }

const subjectsOf = (request: Struct, { level, entry }: Step, names: TopicNames): Subjects => {
  const name = fieldOf(entry, Object.values(level.keys)[0] ?? SELF)
  switch (level.subject) {
    case "group":
    case "transactionalId":
      return { [level.subject]: textOf(name) }
    case "topic": {
      const topicId = textOf(fieldOf(entry, "topicId"))
      const byId = topicId === undefined ? undefined : (names(topicId) ?? topicId)
      return { topic: name === topicId ? byId : (textOf(name) ?? byId) }
    }
    case "partition":
      return {
        partition: numberOf(name),
        offset: numberOf(fieldOf(entry, "fetchOffset") ?? fieldOf(entry, "committedOffset"))
      }
    case "resource":
      return fieldOf(entry, "resourceType") === TOPIC_RESOURCE ? { topic: textOf(name) } : {}
    case "key":
      return coordinatorKey(request, name)
    case "other":
      return {}
  }
}

/** Returns the parts of a request. There is always at least one. */
export const partsOf = (api: ApiName, request: Struct, names: TopicNames): ReadonlyArray<Part> => {
  const below = (outer: Part, parent: unknown, levels: ReadonlyArray<Level>): ReadonlyArray<Part> => {
    const parts = levels.flatMap((level) =>
      listOf(parent, level.request).flatMap((entry) => {
        const step = { level, entry }
        const part = { ...outer, ...subjectsOf(request, step, names), path: [...outer.path, step] }
        return level.inner === undefined ? [part] : below(part, entry, [level.inner])
      })
    )
    return parts.length === 0 ? [outer] : parts
  }
  const whole: Part = {
    group: textOf(request.groupId),
    transactionalId: textOf(request.transactionalId ?? request.v3AndBelowTransactionalId),
    ...(api === "FindCoordinator" ? coordinatorKey(request, request.key) : {}),
    path: []
  }
  return below(whole, request, LAYOUTS[api] ?? [])
}

/** Returns a copy of the request that has only these parts. */
export const withOnly = (api: ApiName, request: Struct, parts: ReadonlyArray<Part>): Struct => {
  const keep = (parent: unknown, level: Level, within: ReadonlyArray<Part>, depth: number): Struct => {
    const byEntry = new Map<unknown, Array<Part>>()
    for (const part of within) {
      const step = part.path[depth]
      if (step?.level === level && byEntry.get(step.entry)?.push(part) === undefined) byEntry.set(step.entry, [part])
    }
    const { inner } = level
    const entries = Array.from(byEntry, ([entry, own]) =>
      inner === undefined ? entry : keep(entry, inner, own, depth + 1)
    )
    return { ...(parent as Struct), [level.request]: fieldOf(parent, level.request) === null ? null : entries }
  }
  return (LAYOUTS[api] ?? []).reduce((kept, level) => keep(kept, level, parts, 0), request)
}

/** What a filter can see of a request. */
export interface Matchable {
  readonly api: ApiName
  readonly clientId: string | null
  readonly node: number
}

const fits = <A>(wanted: A | undefined, actual: A | undefined | null): boolean =>
  wanted === undefined || wanted === actual

/** Returns the parts that the filter selects. The filter matches the request if there are any. */
export const matchingParts = <P extends Subjects>(
  match: RequestMatch,
  { api, clientId, node }: Matchable,
  parts: ReadonlyArray<P>
): ReadonlyArray<P> => {
  const wanted = match.api ?? "*"
  const hasApi = typeof wanted === "string" ? wanted === "*" || wanted === api : wanted.includes(api)
  if (!hasApi || !fits(match.clientId, clientId) || !fits(match.node, node)) return []
  return parts.filter(
    (part) =>
      fits(match.topic, part.topic) &&
      fits(match.partition, part.partition) &&
      fits(match.offset, part.offset) &&
      fits(match.group, part.group) &&
      fits(match.transactionalId, part.transactionalId)
  )
}
