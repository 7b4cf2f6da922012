import { connect } from "node:net"
import { expect, it, onTestFinished, vi } from "@effect/vitest"
import { ACCEPT_COST, AcceptRounds } from "../../src/network/AcceptRounds.ts"
import { Client, Command, requestFrame, startRig, until } from "./Harness.ts"

/** Runs ticks in which every client that may be read has a request. Returns the requests of each tick. */
const run = (count: number, accepts: ReadonlyArray<boolean>) => {
  const callbacks: Array<() => void> = []
  const rounds = new AcceptRounds((callback) => callbacks.push(callback))
  const clients = Array.from({ length: count }, () => ({ resume: vi.fn() }))
  const requests = accepts.map((isAccept) => {
    if (isAccept) rounds.accepted(ACCEPT_COST.plain)
    const read = clients.filter((client) => !rounds.mustWait(client))
    for (const client of read) rounds.served(client)
    for (const callback of callbacks.splice(0)) callback()
    return read.length
  })
  return { requests, resumes: clients[0]!.resume.mock.calls.length, callbacks: callbacks.length }
}

it("single accepts delay no client, and the first tick without an accept ends a round", () => {
  expect(run(1, [true, false, true, false])).toEqual({ requests: [1, 1, 1, 1], resumes: 0, callbacks: 0 })
  const accepts = [true, true, true, true, false, false]
  expect(run(1, accepts)).toEqual({ requests: [1, 1, 1, 0, 0, 1], resumes: 1, callbacks: 0 })
})

it("endless connections do not starve the clients", () => {
  expect([1, 400].map((count) => run(count, Array(320).fill(true)).resumes)).toEqual([10, 3])
})

it.each(["onread", "data"] as const)("the last of many busy clients waits for few requests (%s)", async (receive) => {
  const rig = await startRig({ receive })
  onTestFinished(rig.stop)
  let isBusy = true
  const clients = Array.from({ length: 120 }, () => {
    const client = new Client(connect({ port: rig.listener.port, host: "127.0.0.1", noDelay: true }))
    const ask = () => isBusy && client.send(requestFrame(1, Command.RESPOND))
    client.socket.on("data", ask).on("connect", ask)
    return client
  })
  await until("all are served", () => clients.every(({ responses }) => responses.length > 0))
  isBusy = false
  expect(rig.listener.stats.requests).toBeLessThan(10 * clients.length)
  await until("all are read again", () => rig.listener.stats.connectionsPaused === 0)
})
