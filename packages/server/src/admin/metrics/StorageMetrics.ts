/** The write-ahead log, the disk under it, and what moves records from there into files. */
import type { DiskSpace } from "../../io/Disk.ts"
import type { MeasureSet } from "../../observe/Measures.ts"
import type { MetricPage } from "../../observe/MetricPage.ts"
import type { CleanerStats } from "../../storage/cleaning/LogCleaner.ts"
import type { ScrubStats } from "../../storage/cleaning/Scrub.ts"
import type { SettlerStats } from "../../storage/settling/Settler.ts"
import type { WalStats } from "../../storage/wal/Wal.ts"

const MICROS = 1e-6

export const walMetrics = (page: MetricPage, stats: WalStats, segmentBytes: number, measures: MeasureSet): void => {
  page.histograms("chronik_wal_sync_seconds", "From the write of a block until it is on disk.", MICROS, [
    [{}, measures.walSync]
  ])
  page.histograms("chronik_wal_block_bytes", "Size of the blocks that one sync makes durable.", 1, [
    [{}, measures.walBytes]
  ])
  page.histograms("chronik_wal_block_frames", "Batches and other entries of a block.", 1, [[{}, measures.walFrames]])
  page.counter("chronik_wal_stalls_total", "Syncs that took longer than a quarter of a second.", measures.walStalls)
  page.gauge("chronik_wal_waiting_seconds", "For how long the disk has been at work now.", stats.waitingMicros * MICROS)
  page.gauge("chronik_wal_pending_bytes", "Not yet durable.", stats.pendingBytes)
  page.gauge("chronik_wal_bytes", "Space of the log's files.", stats.segments * segmentBytes)
  page.gauge("chronik_wal_full", "1 while there is no room and produce is refused.", stats.full ? 1 : 0)
}

export const diskMetrics = (page: MetricPage, space: DiskSpace | undefined): void => {
  if (space === undefined) return
  page.gauge("chronik_disk_total_bytes", "Size of the file system with the data directory.", space.totalBytes)
  page.gauge("chronik_disk_free_bytes", "What is left of it.", space.usableBytes)
}

export const scrubMetrics = (page: MetricPage, scrub: ScrubStats): void => {
  page.counter("chronik_scrub_read_bytes_total", "Bytes of segment files that the scrub has verified.", scrub.bytesRead)
  page.counter("chronik_scrub_passes_total", "Completed passes of the scrub over all segment files.", scrub.passes)
  const remaining = Math.max(0, scrub.passBytes - scrub.passBytesDone)
  page.gauge("chronik_scrub_remaining_bytes", "Bytes that the current pass of the scrub has yet to read.", remaining)
}

export const filesMetrics = (page: MetricPage, settler: SettlerStats, cleaner: CleanerStats): void => {
  page.counter("chronik_settled_bytes_total", "Moved from the write-ahead log into files.", settler.settledBytes)
  page.counter(
    "chronik_carried_bytes_total",
    "Repeated at the head of the log, too little for files.",
    settler.carriedBytes
  )
  page.counter("chronik_compaction_read_bytes_total", "Read by log compaction.", cleaner.bytesRead)
  page.counter("chronik_compaction_written_bytes_total", "Written by log compaction.", cleaner.bytesWritten)
}
