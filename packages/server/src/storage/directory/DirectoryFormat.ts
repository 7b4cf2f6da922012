/**
 * The format of a running node's data directory. It follows the cluster's format: the metadata log raises it before it
 * stores the entry or the snapshot that has a newer one.
 */
import { newestOf } from "@chronik-effect/core/metadata/Formats.ts"
import { FORMAT_UNRAISED } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { Data, Effect } from "effect"
import { Release } from "../../config/Release.ts"
import { Disk, type DiskError } from "../../io/disk/Disk.ts"
import { markFormat, type NodeFile } from "./NodeFile.ts"

/** Enough for a new `node.json` on any file system. */
const RAISE_BYTES = 64 * 1024

export class FormatUnsupported extends Data.TaggedError("FormatUnsupported")<{
  readonly format: number
  readonly supported: number
}> {
  override get message() {
    return (
      `The cluster has ended its upgrade to data format ${this.format}, but this release supports formats only up to ` +
      `${this.supported}. No data was lost. Start this node with the same release as the other nodes.`
    )
  }
}

export interface DirectoryFormat {
  /**
   * Returns the format that the node may use for its own files. Unlike the format in the metadata image, it is known
   * before the WAL opens, and does not fall back while a restarted node replays its metadata log.
   */
  readonly current: () => number
  /** Returns whether the disk is too full for the next format. The metadata log would stop until there is space. */
  readonly lacksSpace: () => boolean
  /** Durably makes the releases without this format reject the directory. Does nothing if they already do. */
  readonly raise: (format: number) => Effect.Effect<void, FormatUnsupported | DiskError>
}

export const makeDirectoryFormat = Effect.fnUntraced(function* (
  directory: string,
  file: NodeFile
): Effect.fn.Return<DirectoryFormat, never, Disk> {
  const disk = yield* Disk
  const supported = newestOf((yield* Release).formats).format
  // An older directory is converted during this startup.
  let current = Math.max(file.format, FORMAT_UNRAISED)
  return {
    current: () => current,
    lacksSpace: () => current < supported && (disk.space(directory)?.usableBytes ?? RAISE_BYTES) < RAISE_BYTES,
    raise: Effect.fnUntraced(function* (format: number) {
      if (format <= current) return
      if (format > supported) return yield* new FormatUnsupported({ format, supported })
      yield* Effect.provideService(markFormat(directory, format), Disk, disk)
      current = format
      // A new directory has never had another release.
      if (file.incarnation === 1) return
      yield* Effect.logInfo(
        `The data directory now has format ${format}, so only releases with that format can open it.`
      )
    })
  }
})
