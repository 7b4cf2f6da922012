/**
 * sendfile(2), which sends file content to a socket without copying. A test call precedes the first large response.
 * If the call is not available or gives a wrong result, files are read normally.
 */
import { closeSync, openSync } from "node:fs"
import { fromCLibrary } from "@chronik-effect/platform/runtime/CLibrary.ts"

/**
 * Returns the number of bytes sent, or 0 if the socket is full. An error also returns 0; the next ordinary read or
 * write then reports that error.
 */
export type SendFile = (socket: number, file: number, position: number, length: number) => number

export const sendFile: () => SendFile | undefined = fromCLibrary((ffi) => {
  const { sendfile } = ffi.dlopen(null, {
    sendfile: { arguments: ["i32", "i32", "pointer", "u64"], return: "i64" }
  }).functions
  const offset = new BigInt64Array(new ArrayBuffer(8))
  const pointer = ffi.getRawPointer(offset.buffer)
  const send: SendFile = (socket, file, position, length) => {
    offset[0] = BigInt(position)
    return Math.max(0, Number(sendfile(socket, file, pointer, BigInt(length))))
  }
  using files = new DisposableStack()
  const to = files.adopt(openSync("/dev/null", "w"), closeSync)
  const from = files.adopt(openSync(process.execPath, "r"), closeSync)
  return send(to, from, 3, 16) === 16 && offset[0] === 19n ? send : undefined
})
