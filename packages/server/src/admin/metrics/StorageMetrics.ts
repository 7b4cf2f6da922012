/** Metrics for the write-ahead log, its disk, and the flushing of records to segment files. */
import type { DiskSpace } from "../../io/disk/Disk.ts"
import type { MeasureSet } from "../../observe/Measures.ts"
import type { MetricPage } from "../../observe/MetricPage.ts"
import type { CleanerStats } from "../../storage/cleaning/LogCleaner.ts"
import type { ScrubStats } from "../../storage/cleaning/Scrub.ts"
import type { FlusherStats } from "../../storage/flush/Flusher.ts"
import type { WalStats } from "../../storage/wal/Wal.ts"

const MICROS = 1e-6

export const walMetrics = (page: MetricPage, stats: WalStats, segmentBytes: number, measures: MeasureSet): void => {
  page.histograms("chronik_wal_sync_seconds", "Time from writing a WAL block until it is durable.", MICROS, [
    [{}, measures.walSync]
  ])
  page.histograms("chronik_wal_block_bytes", "Size of a WAL block, which one fsync makes durable.", 1, [
    [{}, measures.walBytes]
  ])
  page.histograms("chronik_wal_block_frames", "WAL records (batches and other entries) per block.", 1, [
    [{}, measures.walRecords]
  ])
  page.counter("chronik_wal_stalls_total", "WAL fsyncs that took longer than 250 ms.", measures.walStalls)
  page.gauge(
    "chronik_wal_waiting_seconds",
    "Time that the WAL has been waiting for the current disk operation.",
    stats.waitingMicros * MICROS
  )
  page.gauge("chronik_wal_pending_bytes", "Bytes in the WAL that are not yet durable.", stats.pendingBytes)
  page.gauge("chronik_wal_bytes", "Disk space used by the WAL's files.", stats.segments * segmentBytes)
  page.gauge(
    "chronik_wal_full",
    "1 while the WAL is full and produce requests are rejected, otherwise 0.",
    stats.full ? 1 : 0
  )
}

export const diskMetrics = (page: MetricPage, space: DiskSpace | undefined): void => {
  if (space === undefined) return
  page.gauge("chronik_disk_total_bytes", "Size of the file system that holds the data directory.", space.totalBytes)
  page.gauge(
    "chronik_disk_free_bytes",
    "Free space on the file system that holds the data directory.",
    space.usableBytes
  )
}

export const scrubMetrics = (page: MetricPage, scrub: ScrubStats): void => {
  page.counter("chronik_scrub_read_bytes_total", "Bytes of segment files verified by the scrubber.", scrub.bytesRead)
  page.counter("chronik_scrub_passes_total", "Completed scrubber passes over all segment files.", scrub.passes)
  const remaining = Math.max(0, scrub.passBytes - scrub.passBytesDone)
  page.gauge("chronik_scrub_remaining_bytes", "Bytes left to read in the current scrubber pass.", remaining)
}

export const filesMetrics = (page: MetricPage, flusher: FlusherStats, cleaner: CleanerStats): void => {
  page.counter("chronik_settled_bytes_total", "Bytes flushed from the WAL to segment files.", flusher.flushedBytes)
  page.counter(
    "chronik_carried_bytes_total",
    "Bytes copied from an old WAL file to the newest one instead of being flushed to a segment file. This " +
      "happens if a partition has too little data to flush, or if its files cannot be written.",
    flusher.relocatedBytes
  )
  page.counter("chronik_compaction_read_bytes_total", "Bytes read by log compaction.", cleaner.bytesRead)
  page.counter("chronik_compaction_written_bytes_total", "Bytes written by log compaction.", cleaner.bytesWritten)
}
