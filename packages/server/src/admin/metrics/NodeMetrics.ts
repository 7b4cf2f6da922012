/** Metrics for the process, its event loop and its fibers. */
import { processUsage } from "@chronik-effect/platform/runtime/Host.ts"
import type { FiberRegistry } from "../../observe/Fibers.ts"
import { type LoopWatch, loopWatch } from "../../observe/LoopWatch.ts"
import type { MetricPage } from "../../observe/MetricPage.ts"

const MICROS = 1e-6

export const processMetrics = (page: MetricPage): void => {
  const use = processUsage()
  page.counter("process_cpu_seconds_total", "CPU time of all threads of the process.", use.cpuSeconds)
  page.gauge("process_resident_memory_bytes", "Resident memory of the process.", use.residentBytes)
  page.gauge(
    "process_start_time_seconds",
    "Start time of the process, in seconds since the Unix epoch.",
    use.startedSeconds
  )
  if (use.openFiles !== undefined)
    page.gauge("process_open_fds", "Open file descriptors, including sockets.", use.openFiles)
  page.gauge("chronik_heap_bytes", "Memory used by the JavaScript heap.", use.heapBytes)
  page.gauge(
    "chronik_external_memory_bytes",
    "Memory used outside the JavaScript heap, such as buffers.",
    use.externalBytes
  )
}

export const loopMetrics = (page: MetricPage, { delays, collections }: LoopWatch = loopWatch): void => {
  page.histograms(
    "chronik_event_loop_delay_seconds",
    "Event loop delay, sampled every 5 ms while the node is busy, and every 20 ms under a light load.",
    MICROS,
    [[{}, delays]]
  )
  page.histograms(
    "chronik_garbage_collection_seconds",
    "Duration of garbage collection pauses, by kind.",
    MICROS,
    Object.entries(collections).map(([kind, histogram]) => [{ kind }, histogram] as const)
  )
}

export const fiberMetrics = (page: MetricPage, fibers: FiberRegistry): void => {
  const parts = fibers.parts()
  const of = (value: (part: (typeof parts)[number]) => number) =>
    parts.map((part) => [{ part: part.part }, value(part)] as const)
  page.labelled(
    "chronik_fibers",
    "gauge",
    "Long-lived fibers, by component.",
    of(({ fibers }) => fibers)
  )
  page.labelled(
    "chronik_mailbox_messages",
    "gauge",
    "Messages waiting in fiber mailboxes, by component.",
    of(({ mailbox }) => mailbox)
  )
  page.labelled(
    "chronik_fiber_restarts_total",
    "counter",
    "Restarts of failed fibers (the node's internal tasks), by component.",
    of(({ restarts }) => restarts)
  )
  page.gauge(
    "chronik_fibers_given_up",
    "Fibers that failed too often and are no longer restarted. Counts at most 100.",
    fibers.givenUp
  )
}
