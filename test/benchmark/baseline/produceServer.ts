/**
 * The produce baseline: the least work that a Node server must do to acknowledge a batch durably. It shows how much of a
 * broker's cost comes from Node, the kernel and the disk.
 *
 * It checks each batch's CRC, assigns offsets, appends to one write-ahead log with group commit, and responds after the
 * sync. It has no recovery, no partition files and no validation of records, and it parses only the requests of
 * `generators/produce.c`. The log is one preallocated file that is overwritten in a circle.
 *
 *   node produceServer.ts PORT [FOLLOWER_PORT...]   a leader; with followers, it responds when two of three have synced
 *   node produceServer.ts PORT --follower
 */
import { constants, openSync, write, writeFileSync } from "node:fs"
import { connect, type Socket } from "node:net"
import { parseArgs } from "node:util"
import { crc32c } from "@chronik-effect/core/base/Crc32c.ts"
import { type FrameHandler, frameReader, serve } from "./Frames.ts"

const LOG_BYTES = 256 * 1024 * 1024
const COMMIT_BYTES_MAX = 8 * 1024 * 1024
/** A commit is also a frame for the followers: it starts with its length and its sequence number. */
const COMMIT_HEADER_BYTES = 8

interface Acknowledgement {
  readonly socket: Socket
  readonly correlationId: number
  readonly partition: number
  readonly baseOffset: number
}

/** The batches that are written and synced together. */
interface Commit {
  readonly bytes: Buffer
  length: number
  /** On a follower, the number of the leader's last commit that this one contains. */
  sequence: number
  readonly acknowledgements: Array<Acknowledgement>
}

const { values, positionals } = parseArgs({ options: { follower: { type: "boolean" } }, allowPositionals: true })
const [port, ...followerPorts] = positionals.map(Number)

const file = `wal-${port}`
const zeros = Buffer.alloc(1024 * 1024)
for (let size = 0; size < LOG_BYTES; size += zeros.length) {
  writeFileSync(file, zeros, { flag: "a", flush: size + zeros.length === LOG_BYTES })
}
const log = openSync(file, constants.O_RDWR | constants.O_DSYNC)

const freeBuffers: Array<Buffer> = []
/** Commits that are not yet being written. The closed-loop load bounds their number. */
const queued: Array<Commit> = []
const unacknowledged: Array<Commit> = []
/** The last sequence number that this node, and then each follower, has synced. */
const synced = [0, ...followerPorts.map(() => 0)]
let lastSequence = 0
let logPosition = 0
let writing = false
let leader: Socket | undefined

const followers = followerPorts.map((followerPort, i) => {
  const onread = frameReader((bytes, start) => {
    synced[i + 1] = bytes.readUInt32BE(start)
    respond()
  })
  return connect({ port: followerPort, host: "127.0.0.1", noDelay: true, onread })
})

/** Copies bytes into the next commit. One commit is written at a time; batches that arrive meanwhile share the next. */
function append(bytes: Buffer, start: number, end: number): Commit {
  let commit = queued.at(-1)
  if (commit === undefined || commit.length + end - start > COMMIT_BYTES_MAX) {
    const buffer = freeBuffers.pop() ?? Buffer.allocUnsafeSlow(COMMIT_BYTES_MAX)
    commit = { bytes: buffer, length: COMMIT_HEADER_BYTES, sequence: ++lastSequence, acknowledgements: [] }
    queued.push(commit)
  }
  commit.length += bytes.copy(commit.bytes, commit.length, start, end)
  if (!writing) setImmediate(writeNext)
  writing = true
  return commit
}

function writeNext(): void {
  const commit = queued.shift()
  writing = commit !== undefined
  if (commit === undefined) return
  const { bytes, length, sequence } = commit
  bytes.writeUInt32BE(length - 4, 0)
  bytes.writeUInt32BE(sequence, 4)
  let users = 1 + followers.length
  const release = (): void => {
    if (--users === 0) freeBuffers.push(bytes)
  }
  for (const follower of followers) follower.write(bytes.subarray(0, length), release)
  if (!values.follower) unacknowledged.push(commit)
  if (logPosition + length > LOG_BYTES) logPosition = 0
  write(log, bytes, 0, length, logPosition, (error) => {
    if (error !== null) throw error
    release()
    setImmediate(writeNext)
    synced[0] = sequence
    if (leader === undefined) return respond()
    const frame = Buffer.from([0, 0, 0, 4, 0, 0, 0, 0])
    frame.writeUInt32BE(sequence, 4)
    leader.write(frame)
  })
  logPosition += length
}

/** A Produce v9 response for one partition of the topic "bench". */
const RESPONSE = Buffer.alloc(56)
RESPONSE.writeUInt32BE(RESPONSE.length - 4)
RESPONSE.write("\x02\x06bench\x02", 9, "latin1")
RESPONSE.fill(0xff, 31, 39) // no log append time
RESPONSE[47] = 1 // no record errors

/** Responds for the commits that a majority has synced, with one write per connection. */
function respond(): void {
  const majority = synced.toSorted((a, b) => b - a)[synced.length >> 1]!
  while (unacknowledged.length > 0 && unacknowledged[0]!.sequence <= majority) {
    const responses = new Map<Socket, Buffer>()
    for (const { socket, correlationId, partition, baseOffset } of unacknowledged.shift()!.acknowledgements) {
      const response = Buffer.from(RESPONSE)
      response.writeUInt32BE(correlationId, 4)
      response.writeUInt32BE(partition, 17)
      response.writeUIntBE(baseOffset, 25, 6)
      const earlier = responses.get(socket)
      responses.set(socket, earlier === undefined ? response : Buffer.concat([earlier, response]))
    }
    for (const [socket, bytes] of responses) if (!socket.destroyed) socket.write(bytes)
  }
}

const nextOffsets = new Float64Array(1_024)

const produce =
  (socket: () => Socket): FrameHandler =>
  (bytes, start, end) => {
    // Skip the header, the transactional id, acks, the timeout and the topic count; then the name and partition count.
    let at = start + 10 + bytes.readUInt16BE(start + 8) + 9
    at += bytes[at]! + 1
    const partition = bytes.readUInt32BE(at)
    at += 4
    while (bytes[at]! > 127) at++
    const [batch, batchEnd] = [at + 1, end - 3]
    if (crc32c(bytes, batch + 21, batchEnd) !== bytes.readUInt32BE(batch + 17))
      throw new Error("A batch has a bad CRC.")
    const baseOffset = nextOffsets[partition]!
    nextOffsets[partition] = baseOffset + bytes.readUInt32BE(batch + 57)
    bytes.writeUIntBE(baseOffset, batch + 2, 6)
    const correlationId = bytes.readUInt32BE(start + 4)
    append(bytes, batch, batchEnd).acknowledgements.push({ socket: socket(), correlationId, partition, baseOffset })
  }

const follow =
  (socket: () => Socket): FrameHandler =>
  (bytes, start, end) => {
    leader = socket()
    append(bytes, start + 4, end).sequence = bytes.readUInt32BE(start)
  }

serve(port!, values.follower ? follow : produce)
