/**
 * Keeps what a cutover could not know about groups, settings and end offsets. A repeat does not read those again, and
 * must not report less than a run that was killed before its output. One topic has the list, and the others name it.
 */
import * as Schema from "effect/Schema"
import type { Mirror } from "../state/Mirror.ts"
import { type MirrorReason, mirrorText } from "../state/MirrorReason.ts"

type Topics = ReadonlyArray<{ readonly targetId: string }>

const listKey = (targetId: string): string => `unknowns/${targetId}`
const ownerKey = (targetId: string): string => `unknowns-at/${targetId}`

export function unknownEntries(topics: Topics, unknowns: ReadonlyArray<MirrorReason>): Array<[string, unknown]> {
  const owner = unknowns.length === 0 ? undefined : topics[0]?.targetId
  const entries = topics.map(({ targetId }): [string, unknown] => [ownerKey(targetId), owner])
  return owner === undefined ? entries : [[listKey(owner), unknowns.map(mirrorText)], ...entries]
}

export function savedUnknowns({ state }: Mirror, topics: Topics): ReadonlyArray<MirrorReason> {
  const owners = new Set(topics.flatMap(({ targetId }) => state.get(ownerKey(targetId), Schema.String) ?? []))
  return [...owners]
    .flatMap((owner) => state.get(listKey(owner), Schema.Array(Schema.String)) ?? [])
    .map((detail) => ({ _tag: "earlier-unknown", detail }))
}
