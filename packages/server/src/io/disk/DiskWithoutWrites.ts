/** A disk that reads as usual and discards every write, so that a dry run can take the steps of a real salvage. */
import type { Disk, DiskError, DiskFile } from "./Disk.ts"

const nothing = (): void => {}
const later = (done: (error: DiskError | undefined) => void): void => queueMicrotask(() => done(undefined))

const discarding = (path: string): DiskFile => ({
  path,
  write: nothing,
  writeLater: (_bytes, _start, _length, _position, done) => later(done),
  read: () => 0,
  readLater: (_into, _at, _length, _position, done) => later((error) => done(error, 0)),
  allocate: nothing,
  allocateLater: (_position, _length, done) => later(done),
  datasync: later,
  datasyncNow: nothing,
  truncate: nothing,
  size: () => 0,
  close: nothing
})

export const withoutWrites = (disk: Disk["Service"]): Disk["Service"] => ({
  ...disk,
  open: (path, mode) => (mode === "read" ? disk.open(path, mode) : discarding(path)),
  makeDirectory: nothing,
  overwriteInPlace: nothing,
  rename: nothing,
  remove: nothing,
  removeLater: (_path, done) => later(done),
  syncDirectory: nothing,
  syncDirectoryLater: (_path, done) => later(done)
})
