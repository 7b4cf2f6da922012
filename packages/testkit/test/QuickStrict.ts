import type { BrokerOptions } from "../src/index.ts"

/** The options of a broker that fails on probable mistakes, without Kafka's long waits. */
export const QUICK_STRICT: BrokerOptions = {
  strict: true,
  fetchWait: 100,
  config: {
    "group.initial.rebalance.delay.ms": 0,
    "group.min.session.timeout.ms": 1,
    "group.share.min.heartbeat.interval.ms": 1,
    "group.share.heartbeat.interval.ms": 50,
    "group.share.assignment.interval.ms": 0
  }
}
