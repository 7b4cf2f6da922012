/**
 * The readiness check for a cluster that was just started. Benchmarks use it for both brokers, so that start times are
 * comparable.
 */
import type { ChildProcess } from "node:child_process"
import { connect } from "node:net"
import { setTimeout as pause } from "node:timers/promises"
import { decodeResponse, encodeRequestFrame } from "@chronik-effect/core/protocol/Frame.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { hasExited } from "../support/Children.ts"

const START_MS_MAX = 180_000
const RESPONSE_MS_MAX = 10_000
/** A busy loop would take a core away from the process that is starting. */
const POLL_MS = 5
/** The highest version of Kafka 2.1. */
const VERSION = 7
const REQUEST = Buffer.concat(encodeRequestFrame(MetadataApi, VERSION, 0, "ready", { topics: [] }))

/** Returns the number of brokers in a Metadata response from `port`, or 0 if there is no response yet. */
const brokerCount = (port: number): Promise<number> =>
  new Promise((resolve) => {
    let bytes = Buffer.alloc(0)
    const socket = connect(port, "127.0.0.1", () => socket.write(REQUEST))
    socket.setTimeout(RESPONSE_MS_MAX, () => socket.destroy())
    socket.on("error", () => resolve(0)).on("close", () => resolve(0))
    socket.on("data", (more: Buffer) => {
      bytes = Buffer.concat([bytes, more])
      if (bytes.length < 4 || bytes.length < 4 + bytes.readInt32BE()) return
      resolve(decodeResponse(MetadataApi, VERSION, bytes, 4, bytes.length).value.brokers.length)
      socket.destroy()
    })
  })

/** Waits until every node lists all nodes in its metadata. Fails if one of the processes exits first. */
export const untilReady = async (
  ports: ReadonlyArray<number>,
  processes: ReadonlyArray<ChildProcess>
): Promise<void> => {
  const endMs = performance.now() + START_MS_MAX
  for (const port of ports) {
    while ((await brokerCount(port)) < ports.length) {
      if (processes.some(hasExited)) throw new Error("a node exited during startup")
      if (performance.now() > endMs) throw new Error(`port ${port} is not ready after ${START_MS_MAX / 1_000} s`)
      await pause(POLL_MS)
    }
  }
}
