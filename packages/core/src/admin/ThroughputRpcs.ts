/** The admin call for the traffic of the whole cluster. */
import { Rpc } from "effect/rpc"
import * as Schema from "effect/Schema"

/** The totals of one node since its start. They include internal topics, but not replication. */
export const TrafficTotals = Schema.Struct({
  /** The time on a monotonic clock of that node, for computing rates between two results. */
  clockMs: Schema.Finite,
  recordsIn: Schema.Finite,
  bytesIn: Schema.Finite,
  bytesOut: Schema.Finite,
  /** The number of produce requests by duration. The buckets do not overlap, and the last also has all slower requests. */
  produceDurations: Schema.Array(Schema.Struct({ atMostMs: Schema.Finite, requests: Schema.Finite }))
})

/** Returns the traffic counters of every node. `missing` names the nodes that did not report them, with the reason. */
export const Throughput = Rpc.make("Throughput", {
  success: Schema.Struct({
    nodes: Schema.Array(Schema.Struct({ node: Schema.Int, totals: TrafficTotals })),
    missing: Schema.Array(Schema.Struct({ node: Schema.Int, problem: Schema.String }))
  })
})
