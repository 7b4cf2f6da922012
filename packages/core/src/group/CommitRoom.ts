/** Decides which offsets of a commit have room in the node's memory. */
import { asRetriable } from "../memory/MemoryAccount.ts"
import type { ErrorCode } from "../model/ErrorCode.ts"
import type { GroupMemory } from "./GroupMemory.ts"
import type { CommitCommand } from "./model/Commands.ts"
import type { GroupRecord } from "./model/GroupRecord.ts"
import { type OffsetTable, offsetBytes } from "./state/OffsetTable.ts"

interface PlannedCommit {
  readonly records: ReadonlyArray<GroupRecord>
  /** One for each offset of the command. */
  readonly errorCodes: ReadonlyArray<ErrorCode>
}

const keyOf = ({ topic, partition }: { readonly topic: string; readonly partition: number }): string =>
  `${partition} ${topic}`

/**
 * `offsets` is undefined for a new group. Without room, a member still stores the offsets that need none, and retries
 * the others. Any other commit is rejected as a whole, so that its sender learns the reason.
 */
export function admitCommit(
  memory: GroupMemory,
  command: CommitCommand,
  offsets: OffsetTable | undefined,
  planned: PlannedCommit
): PlannedCommit {
  const growthBy = (record: GroupRecord): number =>
    record._tag !== "Offset" || record.value === null
      ? 0
      : (offsets?.growthBy(record.topic, record.partition, record.value) ?? offsetBytes(record.value))
  let bytes = 0
  for (const record of planned.records) bytes += growthBy(record)
  if (bytes === 0) return planned
  const problem = offsets ? memory.room.admit("groups", bytes, "growth") : memory.admitGroup(command.groupId, bytes)
  if (problem === undefined) return planned
  if (offsets === undefined || command.memberId === "")
    return { records: [], errorCodes: command.offsets.map(() => problem[0]) }
  const [retry] = asRetriable(problem)!
  const grown = new Set(
    planned.records.flatMap((one) => (one._tag === "Offset" && growthBy(one) > 0 ? keyOf(one) : []))
  )
  return {
    records: planned.records.filter((record) => growthBy(record) === 0),
    errorCodes: command.offsets.map((asked, index) => (grown.has(keyOf(asked)) ? retry : planned.errorCodes[index]!))
  }
}
