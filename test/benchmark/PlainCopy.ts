/** A baseline for catch-up speed: two processes read a file, send it over TCP, write it and sync it. */
import { fork } from "node:child_process"
import { once } from "node:events"
import { createReadStream, createWriteStream, rmSync, writeFileSync } from "node:fs"
import { open } from "node:fs/promises"
import { type AddressInfo, connect, createServer } from "node:net"
import { join } from "node:path"
import { pipeline } from "node:stream/promises"
import { fileURLToPath } from "node:url"

const MIB = 1024 * 1024
const PIECE = { highWaterMark: MIB }

/** Copies a file of `mib` MiB, and returns the speed in MiB/s. */
export const plainCopySpeed = async (directory: string, mib: number): Promise<number> => {
  const [from, to] = [join(directory, "copied"), join(directory, "copy")]
  for (let i = 0; i < mib; i++) writeFileSync(from, new Uint8Array(MIB).fill(i), { flag: "a" })
  const receiver = fork(fileURLToPath(import.meta.url), [to])
  const [port] = await once(receiver, "message")
  const began = performance.now()
  await pipeline(createReadStream(from, PIECE), connect(port, "127.0.0.1"))
  await once(receiver, "message")
  const seconds = (performance.now() - began) / 1_000
  receiver.disconnect()
  for (const path of [from, to]) rmSync(path)
  return mib / seconds
}

const receive = async (path: string): Promise<void> => {
  const server = createServer().listen(0, "127.0.0.1")
  await once(server, "listening")
  process.send!((server.address() as AddressInfo).port)
  const [socket] = await once(server, "connection")
  await pipeline(socket, createWriteStream(path, PIECE))
  const file = await open(path, "r+")
  await file.datasync()
  await file.close()
  server.close()
  process.send!("synced")
}

if (process.send !== undefined && process.argv[1] === fileURLToPath(import.meta.url)) await receive(process.argv[2]!)
