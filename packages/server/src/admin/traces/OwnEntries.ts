/** Reports this node's times of metadata log entries to the node that builds a trace. */
import { Effect } from "effect"
import { monotonicMicros } from "../../io/process/EventLoopTick.ts"
import { FlightRecorder } from "../../observe/Recorder.ts"
import type { CallHandler } from "../../peer/PeerRpc.ts"
import { microsBefore } from "./OtherNodes.ts"

export const makeOwnEntries = Effect.map(
  FlightRecorder,
  (recorder): CallHandler<"MetadataTimes"> =>
    ({ entries }) =>
      Effect.sync(() =>
        entries.map(({ index, term, ageMs }) => {
          const entry = recorder.metadata.at(index)
          // A copy that arrived after the response, as on a new disk, was not part of the request.
          if (entry?.term !== term || entry.receivedMicros > microsBefore(ageMs)) return null
          const pauses = recorder.pausesBetween(entry.receivedMicros, entry.appliedMicros || monotonicMicros())
          return { ...entry, pauses }
        })
      )
)
