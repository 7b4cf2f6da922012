/** The response to one share request, which is sent when the last of its holds has ended. */
import type { CommitWaiter, LedPartition } from "./LedPartition.ts"
import { keyOf, type PartitionResult } from "./ShareRequest.ts"
import type { SharePartitionId } from "./StateCommands.ts"

export class PendingResponse {
  readonly #partitions = new Map<string, PartitionResult>()
  readonly #send: (partitions: ReadonlyArray<PartitionResult>) => void
  /** The creator has the first hold. */
  #holds = 1

  constructor(send: (partitions: ReadonlyArray<PartitionResult>) => void) {
    this.#send = send
  }

  /** Returns a partition's result, and adds the partition to the response. */
  of({ topicId, partition }: SharePartitionId, key: string = keyOf({ topicId, partition })): PartitionResult {
    let result = this.#partitions.get(key)
    if (result === undefined) {
      result = { topicId, partition, fetchError: undefined, acknowledgeError: undefined, records: [], acquired: [] }
      this.#partitions.set(key, result)
    }
    return result
  }

  holdForCommit(led: LedPartition, then?: CommitWaiter): void {
    this.#holds++
    led.afterCommit((error) => {
      then?.(error)
      this.release()
    })
  }

  release(): void {
    if (--this.#holds === 0) this.#send([...this.#partitions.values()])
  }
}
