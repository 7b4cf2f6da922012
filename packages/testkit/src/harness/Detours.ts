/**
 * Moves a consumer that never reads its group's commits, as `@platformatic/kafka` does by default. A rebalance leaves
 * its position as it is. So its next Fetch fails with OFFSET_OUT_OF_RANGE, and the ListOffsets with which it recovers
 * gets the wanted offset.
 */
import type { ListOffsetsResponse } from "@chronik-effect/core/protocol/messages/02_ListOffsets.ts"
import type { Struct } from "../rules/Parts.ts"
import type { Harness } from "./Harness.ts"
import type { LogEntry } from "./RequestLog.ts"

export interface Detour {
  readonly clientId: string
  readonly topic: string
  readonly partition: number
  readonly offset: number
}

/** Returns a function that ends the detour. */
export function startDetour({ faults, detours }: Harness, detour: Detour): () => void {
  const { offset: _offset, ...match } = detour
  const action = { type: "error", error: "OFFSET_OUT_OF_RANGE" } as const
  const fault = faults.add({ api: "Fetch", ...match, action, times: 1, optional: true })
  detours.add(detour)
  return () => {
    fault.end()
    detours.delete(detour)
  }
}

/** Returns the change to a request's response, if it needs one. */
export function detourOf(
  { detours }: Harness,
  { api, clientId }: LogEntry
): ((response: Struct) => Struct) | undefined {
  const own = api === "ListOffsets" ? [...detours].filter((one) => one.clientId === clientId) : []
  if (own.length === 0) return undefined
  return (response) => ({
    ...response,
    topics: (response as ListOffsetsResponse).topics.map(({ name, partitions }) => ({
      name,
      partitions: partitions.map((result) => {
        const detour = own.find(({ topic, partition }) => topic === name && partition === result.partitionIndex)
        return { ...result, offset: detour?.offset ?? result.offset }
      })
    }))
  })
}
