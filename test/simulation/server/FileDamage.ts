/** Ways to damage a segment file of a simulated node, running or not. The change is durable immediately. */
import type { Disk } from "@chronik-effect/server/io/disk/Disk.ts"
import type { SegmentFile } from "@chronik-effect/server/storage/segment/SegmentFile.ts"
import type { ServerNode } from "./ServerNode.ts"

const onDisk = ({ disk }: ServerNode, change: (service: Disk["Service"]) => void): void => {
  const { reject } = disk
  disk.reject = () => undefined
  change(disk.service)
  disk.reject = reject
}

/**
 * Makes a running node verify a file's bytes again. It trusts recently written bytes because they are in the page
 * cache, but damage is on the medium.
 */
export const evict = (file: SegmentFile): void => {
  const { entry } = file
  // A file that shrinks forgets what it has verified.
  file.follow({ ...entry, isClosed: false })
  file.follow({ ...entry, size: entry.size + 1 })
  file.follow(entry)
}

export const flipBit = (node: ServerNode, path: string, position: number, bit = 0): void =>
  onDisk(node, (disk) => {
    const file = disk.open(path, "write")
    const byte = new Uint8Array(1)
    file.read(byte, 0, 1, position)
    byte[0]! ^= 1 << bit
    file.write(byte, 0, 1, position)
    file.datasyncNow()
  })

export const shortenFile = (node: ServerNode, path: string, length: number): void =>
  onDisk(node, (disk) => {
    const file = disk.open(path, "write")
    file.truncate(length)
    file.datasyncNow()
  })

export const deleteFile = (node: ServerNode, path: string): void =>
  onDisk(node, (disk) => {
    disk.remove(path)
    disk.syncDirectory(path.slice(0, path.lastIndexOf("/")))
  })
