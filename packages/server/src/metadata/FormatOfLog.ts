/** Finds the format that a data directory must have before it may hold a part of the metadata log. */
import { raisedFormat } from "@chronik-effect/core/metadata/CommandCodec.ts"
import { FORMAT_UNRAISED } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { formatOfSnapshot } from "@chronik-effect/core/metadata/Snapshot.ts"
import { EntryKind } from "@chronik-effect/core/raft/Entry.ts"
import type { Write } from "@chronik-effect/core/raft/Ready.ts"

/** Uncommitted entries count too, because a release without the format cannot read them either. */
export const formatOfLog = ({ snapshot, entries }: Pick<Write, "snapshot" | "entries">): number => {
  let format = snapshot === undefined ? FORMAT_UNRAISED : formatOfSnapshot(snapshot.payload)
  for (const { kind, payload } of entries)
    if (kind === EntryKind.Command) format = Math.max(format, raisedFormat(payload) ?? format)
  return format
}
