/**
 * sendfile(2): bytes of a file go to a socket without a copy. Node has no call for it, so it is taken from the C library by `node:ffi`.
 *
 * That module is experimental, and there from Node 26.1 on. So the call is tried once before it is believed, when the first large answer
 * could use it; where it is missing, forbidden (`--no-experimental-ffi`, the permission model) or does anything else, files are read.
 */
import { closeSync, openSync } from "node:fs"

/** Answers how many bytes were taken: 0 when the socket is full, and for every error, which an ordinary read or write then meets. */
export type SendFile = (socket: number, file: number, position: number, length: number) => number

/** Where `off_t` and `size_t` have 64 bits. */
const ARCHITECTURES: ReadonlyArray<string> = ["x64", "arm64"]

let found: { readonly send: SendFile | undefined } | undefined

export const sendFile = (): SendFile | undefined => {
  found ??= { send: process.platform === "linux" && ARCHITECTURES.includes(process.arch) ? load() : undefined }
  return found.send
}

const load = (): SendFile | undefined => {
  const { emitWarning } = process
  // That the module is experimental is nothing that a user could act on.
  process.emitWarning = () => {}
  try {
    const ffi = process.getBuiltinModule("node:ffi")
    const { sendfile } = ffi.dlopen(null, {
      sendfile: { arguments: ["i32", "i32", "pointer", "u64"], return: "i64" }
    }).functions
    const offset = new BigInt64Array(new ArrayBuffer(8))
    const pointer = ffi.getRawPointer(offset.buffer)
    const send: SendFile = (socket, file, position, length) => {
      offset[0] = BigInt(position)
      return Math.max(0, Number(sendfile(socket, file, pointer, BigInt(length))))
    }
    const sent = withFile("/dev/null", "w", (to) => withFile(process.execPath, "r", (from) => send(to, from, 3, 16)))
    return sent === 16 && offset[0] === 19n ? send : undefined
  } catch {
    // Not in this Node, or not allowed.
    return undefined
  } finally {
    process.emitWarning = emitWarning
  }
}

const withFile = (path: string, flags: string, use: (descriptor: number) => number): number => {
  const descriptor = openSync(path, flags)
  try {
    return use(descriptor)
  } finally {
    closeSync(descriptor)
  }
}
