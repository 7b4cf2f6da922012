/** Reports very slow requests as events that point to their traces. */
import { apiName } from "@chronik-effect/core/protocol/ApiKeys.ts"
import type { EventLog } from "./EventLog.ts"
import type { Recorder } from "./Recorder.ts"
import { At } from "./Rows.ts"

const SLOW_MICROS = 1_000_000
/** The minimum time between events. When a disk stalls, all requests are slow, and one event is enough. */
const EVENT_INTERVAL_MICROS = 1_000_000

export const reportSlowRequests = (recorder: Recorder, events: EventLog): void => {
  let lastReportedMicros = Number.NEGATIVE_INFINITY
  recorder.slowMicros = SLOW_MICROS
  recorder.onSlow = ({ row }, micros) => {
    const key = row[At.apiKey]!
    if (row[At.responded]! < lastReportedMicros + EVENT_INTERVAL_MICROS) return
    lastReportedMicros = row[At.responded]!
    const api = apiName(key)
    events.add("slow-request", `${api} took ${(micros / 1_000_000).toFixed(2)} s. Run "trace --slowest" to see why.`, {
      api,
      durationMs: micros / 1_000
    })
  }
}
