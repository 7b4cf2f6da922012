/**
 * The fetch baseline: a Node server that copies batches from the page cache to a socket and does nothing else.
 *
 * Each partition is one file of equal batches, so an offset maps to a file position without an index. The server parses
 * only the requests of `generators/fetch.c`, which does not look inside the batches.
 *
 *   node fetchServer.ts PORT PARTITIONS
 */
import { openSync, readSync, writeSync } from "node:fs"
import type { Socket } from "node:net"
import { serve } from "./Frames.ts"

const BATCH_BYTES = 64 * 1024
const BATCH_RECORDS = 64
const BATCHES = 1_024
const RESPONSE_BATCHES_MAX = 16
/** The empty tagged fields of the partition, the topic and the response. */
const TRAILER = Buffer.alloc(3)

const [port, partitions] = process.argv.slice(2).map(Number)

const batch = Buffer.alloc(BATCH_BYTES).fill("a", 61)
batch.writeUInt32BE(BATCH_BYTES - 12, 8)
batch.writeUInt32BE(BATCH_RECORDS - 1, 23)
batch.writeUInt32BE(BATCH_RECORDS, 57)

const files = Array.from({ length: partitions! }, (_, partition) => {
  const file = openSync(`partition-${partition}`, "w+")
  for (let i = 0; i < BATCHES; i++) {
    batch.writeUInt32BE(i * BATCH_RECORDS, 4)
    writeSync(file, batch)
  }
  return file
})

/** Returns a Fetch v12 response up to its records. `target` is the request's topic name, partition count and partition. */
function responseHead(correlationId: number, target: Buffer, recordBytes: number): Buffer {
  const head = Buffer.alloc(64 + target.length)
  head.writeUInt32BE(correlationId, 4)
  head[19] = 2 // one topic
  let at = 20 + target.copy(head, 20)
  head.writeUInt32BE(BATCHES * BATCH_RECORDS, at + 6) // high watermark
  head.writeUInt32BE(BATCHES * BATCH_RECORDS, at + 14) // last stable offset
  at = head.writeInt32BE(-1, at + 27) // no preferred read replica
  let size = recordBytes + 1
  for (; size > 127; size >>>= 7) head[at++] = (size & 127) | 128
  head[at++] = size
  head.writeUInt32BE(at - 4 + recordBytes + TRAILER.length)
  return head.subarray(0, at)
}

const freeBuffers: Array<Buffer> = []

function respond(socket: Socket, request: Buffer, start: number): void {
  const topic = start + 10 + request.readUInt16BE(start + 8) + 27
  const partition = topic + request[topic]! + 1
  const first = Math.floor(request.readUIntBE(partition + 10, 6) / BATCH_RECORDS)
  const wanted = Math.max(1, Math.floor(request.readUInt32BE(partition + 28) / BATCH_BYTES))
  const size = Math.min(wanted, RESPONSE_BATCHES_MAX, BATCHES - first) * BATCH_BYTES
  const records = freeBuffers.pop() ?? Buffer.allocUnsafeSlow(RESPONSE_BATCHES_MAX * BATCH_BYTES)
  readSync(files[request.readUInt32BE(partition)]!, records, 0, size, first * BATCH_BYTES)
  socket.cork()
  socket.write(responseHead(request.readUInt32BE(start + 4), request.subarray(topic, partition + 4), size))
  socket.write(records.subarray(0, size))
  socket.write(TRAILER, () => freeBuffers.push(records))
  socket.uncork()
}

serve(port!, (socket) => (bytes, start) => respond(socket(), bytes, start))
