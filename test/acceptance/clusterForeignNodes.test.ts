/**
 * A cluster rejects foreign nodes, and both sides log the reason: a different secret, a different cluster, a duplicate
 * node id, a node that was not added, or a different protocol version.
 */
import { once } from "node:events"
import { writeFileSync } from "node:fs"
import { connect } from "node:net"
import { join } from "node:path"
import { claimsWith, encodeHandshake } from "@chronik-effect/core/peer/Handshake.ts"
import { FrameType, frame } from "@chronik-effect/server/peer/PeerFrames.ts"
import { afterAll, afterEach, beforeAll, describe, expect, it } from "vitest"
import { BrokerProcess, freePort, temporaryDirectory } from "../support/BrokerProcess.ts"
import { commandLine } from "../support/CommandLine.ts"
import { PATIENCE_MS } from "../support/cluster/DevCluster.ts"

const MEMBER = 1
let member: BrokerProcess
let memberPort: number
let secrets: string

/** Creates a node that has its own address and the member's address as peers. */
const node = async (id: number, secret: string, ownPort?: number): Promise<BrokerProcess> => {
  const port = ownPort ?? (await freePort())
  const others = id === MEMBER ? [] : ["--peer", `${MEMBER}@127.0.0.1:${memberPort}`]
  const made = await BrokerProcess.make({
    args: [
      ...["--node-id", `${id}`, "--peer", `${id}@127.0.0.1:${port}`, ...others],
      ...["--cluster-secret-file", join(secrets, secret)]
    ]
  })
  made.readyMsMax = PATIENCE_MS
  return made
}

beforeAll(async () => {
  secrets = temporaryDirectory()
  for (const name of ["ours", "theirs"]) writeFileSync(join(secrets, name), `the secret of a cluster that is ${name}`)
  memberPort = await freePort()
  member = await node(MEMBER, "ours", memberPort)
  await member.start()
}, PATIENCE_MS)
afterAll(() => member.dispose(), PATIENCE_MS)

let stranger: BrokerProcess | undefined
afterEach(async () => {
  expect(member.running).toBe(true)
  await stranger?.dispose()
  stranger = undefined
}, PATIENCE_MS)

const says = async (one: BrokerProcess, message: string): Promise<void> => {
  while (!one.output.includes(message)) await new Promise((next) => setTimeout(next, 20))
}

/** Starts a node that must never serve. Its start stays pending until the test stops it. */
const begin = (one: BrokerProcess): BrokerProcess => {
  one.start().then(
    () => expect.unreachable("a foreign node must not serve"),
    () => {}
  )
  return one
}

/** Creates node `id` as the first node of a cluster, with its own address and `others` as peers. */
const first = async (id: number, port: number, dataDir: string, ...others: ReadonlyArray<string>) =>
  BrokerProcess.make({
    dataDir,
    args: [
      ...["--node-id", `${id}`, "--peer", `${id}@127.0.0.1:${port}`, ...others.flatMap((peer) => ["--peer", peer])],
      ...["--cluster-secret-file", join(secrets, "ours")]
    ]
  })

const addObserver = (id: number, { bootstrap }: BrokerProcess) =>
  commandLine("cluster", "add-node", `${id}`, "--observer", "--timeout", "200", "-b", bootstrap)

describe("a cluster rejects", { timeout: PATIENCE_MS }, () => {
  it("a node with a different secret", async () => {
    stranger = begin(await node(2, "theirs"))
    const message = "The cluster secrets of node"
    await Promise.all([says(stranger, message), says(member, message)])
  })

  it("a node of another cluster", async () => {
    const port = await freePort()
    const alone = await first(3, port, temporaryDirectory())
    await alone.start()
    await alone.end("SIGTERM")
    // It keeps serving as its own cluster, and logs that the other node belongs to a different cluster.
    stranger = await first(3, port, alone.dataDir, `${MEMBER}@127.0.0.1:${memberPort}`)
    await stranger.start()
    await Promise.all([says(stranger, "belongs to cluster"), says(member, "Node 3 belongs to cluster")])
  })

  it("a second node with the id of a running node", async () => {
    const second = await node(2, "ours")
    try {
      // An observer, so that the first node does not depend on it.
      const adding = addObserver(2, member)
      await second.start()
      expect(await adding).toMatchObject({ code: 0, stderr: "" })
      stranger = begin(await node(2, "ours"))
      const message = "Two nodes have the id 2"
      await Promise.all([says(stranger, message), says(member, message)])
      expect(second.running).toBe(true)
    } finally {
      await second.dispose()
    }
  })

  it("an empty node that would create a second cluster at a member's address", async () => {
    const [port, missed] = [await freePort(), await freePort()]
    const alone = await first(6, port, temporaryDirectory())
    await alone.start()
    await alone.end("SIGTERM")
    stranger = await first(6, port, alone.dataDir, `7@127.0.0.1:${missed}`)
    await stranger.start()
    const empty = await first(7, missed, temporaryDirectory())
    try {
      await expect(empty.start()).rejects.toThrow(
        /Node 6 of a running cluster expects node 7 .* add --peer 6@HOST:PORT/
      )
    } finally {
      await empty.dispose()
    }
  })

  it("a member that restarts at an address unknown to the others, and logs why it waits", async () => {
    const [port, old] = [await freePort(), await freePort()]
    const other = await first(8, port, temporaryDirectory(), `9@127.0.0.1:${old}`)
    const moved = await first(9, old, temporaryDirectory(), `8@127.0.0.1:${port}`)
    try {
      await Promise.all([other.start(), moved.start()])
      await moved.end("SIGKILL")
      const alone = new BrokerProcess({ port: moved.port, dataDir: moved.dataDir, args: ["--node-id", "9"] })
      await expect(alone.start()).rejects.toThrow("start it with --peer")
      stranger = begin(await first(9, await freePort(), moved.dataDir, `8@127.0.0.1:${port}`))
      await says(stranger, "This node can connect to node 8 but receives no connection in return")
    } finally {
      await Promise.all([other.dispose(), moved.dispose()])
    }
  })

  it("a node that was not added", async () => {
    stranger = begin(await node(4, "ours"))
    await Promise.all([
      says(stranger, 'Node 4 is not a member of the cluster yet. To add it, run "chronik-effect cluster add-node 4".'),
      says(member, 'Node 4 wants to join this cluster. To add it, run "chronik-effect cluster add-node 4".')
    ])
  })

  it("a node with a different protocol version", async () => {
    const identity = { node: 5, directoryId: "d", clusterId: null, holdsMetadata: false }
    const claims = { ...claimsWith(identity, new Uint8Array(16)), version: 99 }
    const socket = connect(memberPort, "127.0.0.1")
    socket.write(
      Buffer.concat(frame(FrameType.Handshake, [encodeHandshake({ _tag: "Hello", kind: "calls", to: MEMBER, claims })]))
    )
    const [response] = await once(socket, "data")
    socket.destroy()
    expect(String(response)).toContain("version 99")
    await says(member, "version 99")
  })
})

it("an empty node with --join-only creates no cluster, and joins the existing one", {
  timeout: PATIENCE_MS
}, async () => {
  const [own, other] = [await freePort(), await freePort()]
  const joining = await BrokerProcess.make({
    args: [
      ...["--node-id", "12", "--peer", `12@127.0.0.1:${own},11@127.0.0.1:${other}`, "--join-only"],
      ...["--cluster-secret-file", join(secrets, "ours")]
    ]
  })
  joining.readyMsMax = PATIENCE_MS
  const empty = begin(await first(11, other, temporaryDirectory(), `12@127.0.0.1:${own}`))
  const founder = await first(11, other, temporaryDirectory())
  try {
    const joined = joining.start()
    await Promise.all([
      says(joining, "waits for a member of an existing cluster"),
      says(empty, "Node 12 has --join-only")
    ])
    await empty.end("SIGKILL")
    await founder.start()
    await Promise.all([joined, addObserver(12, founder)])
    const { stdout, stderr } = await commandLine("cluster", "status", "-b", founder.bootstrap)
    expect(stdout + stderr).toContain("On node 11: --peer names no other node")
  } finally {
    await Promise.all([joining, empty, founder].map((one) => one.dispose()))
  }
})
