/** Frees the buffers of downloads early. V8 would run full collections for them, which cost more than the downloads. */

const COLLECTION_BYTES = 4 * 1024 * 1024

let downloadedBytes = 0
let collect: ((options: { readonly type: "minor" }) => void) | undefined

/** Reports received bytes, for which Node.js has allocated short-lived buffers. */
export const countDownloaded = (bytes: number): void => {
  downloadedBytes += bytes
  if (downloadedBytes < COLLECTION_BYTES || "Bun" in globalThis || "Deno" in globalThis) return
  downloadedBytes = 0
  if (collect === undefined) process.getBuiltinModule("node:v8").setFlagsFromString("--expose-gc")
  collect ??= process.getBuiltinModule("node:vm").runInNewContext("gc")
  collect?.({ type: "minor" })
}

/** Frees the memory behind `bytes`, which empties all of its views. A small buffer may be shared, and stays. */
export const freeBuffer = ({ buffer, length }: Uint8Array): void => {
  if (length > Buffer.poolSize) (buffer as ArrayBuffer).transfer(0)
}
