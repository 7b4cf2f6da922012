/** For clusters in the test's process, which run for a whole test file. */
import { format } from "node:util"
import type { NodeOptions } from "../support/Site.ts"

/** The nodes share one event loop, so their sessions are long. Heartbeats and idle partitions take much of their CPU time. */
export const CALM_CONFIG = {
  "broker.session.timeout.ms": 9_000,
  "broker.heartbeat.interval.ms": 500,
  "offsets.topic.num.partitions": 3,
  "transaction.state.log.num.partitions": 3,
  "group.initial.rebalance.delay.ms": 0,
  "group.share.min.heartbeat.interval.ms": 500,
  "group.share.heartbeat.interval.ms": 500
}

export class NodeLog {
  readonly messages: Array<string> = []
  /** The messages with their errors and annotations. */
  text = ""

  readonly options: NodeOptions = {
    logLevel: "info",
    observer: {
      log: ({ message, errors, annotations }) => {
        this.messages.push(message.join(" "))
        this.text += format("%o %o %o\n", message, errors, annotations)
      },
      spans: undefined,
      sample: 0,
      metrics: undefined,
      attached: () => {}
    }
  }
}
