/** Detects the one fake that the package cannot avoid (see `RealTime.ts`): Node's sockets call `process.nextTick`. */
import { PassThrough } from "node:stream"

/** Throws if sockets would hang. Jest fakes only its own copy of `process`, which Node does not use. */
export function checkTicks(caller: string): void {
  // The build would redirect `process.nextTick`.
  const host = process
  const { nextTick } = host
  if (!("clock" in nextTick)) return
  let isUsedByNode = false
  host.nextTick = () => {
    isUsedByNode = true
  }
  new PassThrough().destroy()
  host.nextTick = nextTick
  if (!isUsedByNode) return
  throw new Error(
    `${caller}: process.nextTick is faked, so no socket in this process can connect. Remove "nextTick" from toFake.`
  )
}
