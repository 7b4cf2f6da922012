/** Watches a worker's sockets to learn when it sent the fetch that delivered a job, which the built library does not tell. */
import assert from "node:assert/strict"
import fs from "node:fs"
import { syncBuiltinESMExports } from "node:module"
import { Socket } from "node:net"
import { FrameAssembler } from "@chronik-effect/client/connection/FrameAssembler.ts"
import { readInt16, readInt32 } from "@chronik-effect/core/base/Bytes.ts"
import { decodeResponse } from "@chronik-effect/core/protocol/Frame.ts"
import { ShareFetchApi, type ShareFetchResponse } from "@chronik-effect/core/protocol/messages/78_ShareFetch.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { readAllRecords } from "@chronik-effect/core/record/Records.ts"

interface Fetch {
  readonly version: number
  readonly correlationId: number
  readonly sentAtMs: number
}

const isFetch = (bytes: unknown): bytes is Uint8Array =>
  bytes instanceof Uint8Array && bytes[0] === 0 && readInt16(bytes, 4) === ShareFetchApi.key

function* acquiredValues({ responses }: ShareFetchResponse): Generator<string> {
  for (const { records, acquiredRecords } of responses.flatMap(({ partitions }) => partitions))
    for (let pos = 0; records !== null && pos < records.length; pos += RecordBatch.sizeInBytes(records, pos))
      for (const { offset, value } of readAllRecords(records, pos, () => assert.fail("compressed"), 0)!)
        if (acquiredRecords.some((range) => range.firstOffset <= offset && offset <= range.lastOffset))
          yield Buffer.from(value!).toString()
}

/** Returns a function that finds the newest fetch that has acquired a job with this value. */
export function watchFetches(): (value: unknown) => number {
  const sentAtMs = new Map<string, number>()
  const fetches = new WeakMap<Socket, Fetch>()
  const listen = (socket: Socket): void => {
    const frames = new FrameAssembler(Number.POSITIVE_INFINITY, (bytes, start, end) => {
      const fetch = fetches.get(socket)!
      if (readInt32(bytes, start) !== fetch.correlationId) return
      const response = decodeResponse(ShareFetchApi, fetch.version, bytes, start, end).value
      for (const value of acquiredValues(response)) sentAtMs.set(value, fetch.sentAtMs)
    })
    socket.prependListener("data", (chunk: Buffer) => frames.push(chunk))
  }
  // The library writes to a socket's descriptor, and uses the stream only for the bytes that are left.
  fs.writeSync = new Proxy(fs.writeSync, { apply: (...call) => (isFetch(call[2][1]) ? 0 : Reflect.apply(...call)) })
  syncBuiltinESMExports()
  Socket.prototype.write = new Proxy(Socket.prototype.write, {
    apply(write, socket: Socket, args) {
      const [bytes] = args
      if (isFetch(bytes)) {
        if (!fetches.has(socket)) listen(socket)
        fetches.set(socket, { version: readInt16(bytes, 6), correlationId: readInt32(bytes, 8), sentAtMs: Date.now() })
      }
      return Reflect.apply(write, socket, args)
    }
  })
  return (value) => sentAtMs.get(JSON.stringify(value)) ?? assert.fail(`no fetch has acquired ${JSON.stringify(value)}`)
}
