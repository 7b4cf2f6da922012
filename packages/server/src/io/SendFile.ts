/**
 * sendfile(2), which sends file content to a socket without copying. Node does not expose it, so this file calls the C
 * library through `node:ffi`.
 *
 * `node:ffi` is experimental and available from Node 26.1. This file therefore makes a test call before the first
 * large response is sent. If the module is missing or forbidden (`--no-experimental-ffi`, the permission model), or the
 * test call gives a wrong result, files are read normally.
 */
import { closeSync, openSync } from "node:fs"

/**
 * Returns the number of bytes sent, or 0 if the socket is full. An error also returns 0; the next ordinary read or
 * write then reports that error.
 */
export type SendFile = (socket: number, file: number, position: number, length: number) => number

/** The architectures on which `off_t` and `size_t` have 64 bits. */
const ARCHITECTURES: ReadonlyArray<string> = ["x64", "arm64"]

let found: { readonly send: SendFile | undefined } | undefined

export const sendFile = (): SendFile | undefined => {
  found ??= { send: process.platform === "linux" && ARCHITECTURES.includes(process.arch) ? load() : undefined }
  return found.send
}

const load = (): SendFile | undefined => {
  const { emitWarning } = process
  // Suppress the warning that the module is experimental, because users cannot act on it.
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
    // `node:ffi` is not available in this Node version, or is not allowed.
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
