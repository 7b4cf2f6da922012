/** Wraps any disk so that its changes can be rejected. Reads always work. */
import { type Disk, DiskError, type DiskFile, type DiskOperation } from "@chronik-effect/server/io/disk/Disk.ts"

/**
 * Returns the error code with which a change fails, or undefined to allow it. `grows` is whether the change needs disk
 * space.
 */
export type DiskGuard = (grows: boolean) => string | undefined

type Done = (error: DiskError | undefined) => void

const checksOf = (guard: DiskGuard) => {
  const errorOf = (operation: DiskOperation, path: string, grows: boolean): DiskError | undefined => {
    const code = guard(grows)
    return code === undefined ? undefined : new DiskError({ operation, path, code })
  }
  return {
    now: (operation: DiskOperation, path: string, grows: boolean): void => {
      const error = errorOf(operation, path, grows)
      if (error !== undefined) throw error
    },
    later: (operation: DiskOperation, path: string, grows: boolean, done: Done, run: () => void): void => {
      const error = errorOf(operation, path, grows)
      if (error === undefined) run()
      else void Promise.resolve(error).then(done)
    }
  }
}

const guardFile = (file: DiskFile, { now, later }: ReturnType<typeof checksOf>): DiskFile => {
  const { path } = file
  return {
    path,
    write: (bytes, start, length, position) => {
      now("write", path, position + length > file.size())
      file.write(bytes, start, length, position)
    },
    writeLater: (bytes, start, length, position, done) =>
      later("write", path, position + length > file.size(), done, () =>
        file.writeLater(bytes, start, length, position, done)
      ),
    allocate: (position, length) => {
      now("allocate", path, position + length > file.size())
      file.allocate(position, length)
    },
    allocateLater: (position, length, done) =>
      later("allocate", path, position + length > file.size(), done, () => file.allocateLater(position, length, done)),
    truncate: (length) => {
      now("truncate", path, false)
      file.truncate(length)
    },
    read: file.read.bind(file),
    readLater: file.readLater.bind(file),
    ...(file.sendTo === undefined ? {} : { sendTo: file.sendTo.bind(file) }),
    datasync: file.datasync.bind(file),
    datasyncNow: file.datasyncNow.bind(file),
    size: file.size.bind(file),
    close: file.close.bind(file)
  }
}

export const guardDisk = (disk: Disk["Service"], guard: DiskGuard): Disk["Service"] => {
  const checks = checksOf(guard)
  const { now, later } = checks
  return {
    ...disk,
    space: (path) => {
      const space = disk.space(path)
      return guard(true) === "ENOSPC" ? { totalBytes: space?.totalBytes ?? 0, usableBytes: 0 } : space
    },
    open: (path, mode) => {
      if (mode === "create") now("open", path, false)
      return guardFile(disk.open(path, mode), checks)
    },
    makeDirectory: (path, mode) => {
      now("makeDirectory", path, false)
      disk.makeDirectory(path, mode)
    },
    rename: (from, to) => {
      now("rename", from, false)
      disk.rename(from, to)
    },
    remove: (path) => {
      now("remove", path, false)
      disk.remove(path)
    },
    removeLater: (path, done) => later("remove", path, false, done, () => disk.removeLater(path, done))
  }
}
