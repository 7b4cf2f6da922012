/**
 * The bytes of one simulated file, as a sorted list of the writes that are still visible. It keeps the arrays that it is
 * given, so a write, a sync and a crash copy no data.
 */

interface Extent {
  readonly position: number
  readonly bytes: Uint8Array
}

const endOf = ({ position, bytes }: Extent): number => position + bytes.length

export class FileContent {
  #size = 0
  /** They do not overlap. The gaps between them are zeros. */
  #extents: Array<Extent> = []

  get size(): number {
    return this.#size
  }

  /** Writes `bytes`, which nobody may change afterward. */
  write(position: number, bytes: Uint8Array): void {
    this.#replace(position, position + bytes.length, [{ position, bytes }])
    this.#size = Math.max(this.#size, position + bytes.length)
  }

  truncate(length: number): void {
    this.#replace(length, Number.POSITIVE_INFINITY, [])
    this.#size = length
  }

  read(into: Uint8Array, at: number, length: number, position: number): number {
    const end = Math.min(position + length, this.#size)
    const shift = at - position
    let done = position
    for (let i = this.#firstEndingAfter(position); i < this.#extents.length && done < end; i++) {
      const extent = this.#extents[i]!
      const [from, to] = [Math.max(done, extent.position), Math.min(end, endOf(extent))]
      if (from >= end) break
      if (from > done) into.fill(0, done + shift, from + shift)
      into.set(extent.bytes.subarray(from - extent.position, to - extent.position), from + shift)
      done = to
    }
    if (done < end) into.fill(0, done + shift, end + shift)
    return Math.max(0, end - position)
  }

  copy(): FileContent {
    const copy = new FileContent()
    copy.#size = this.#size
    copy.#extents = this.#extents.slice()
    return copy
  }

  #replace(from: number, to: number, added: Array<Extent>): void {
    const extents = this.#extents
    const first = this.#firstEndingAfter(from)
    let end = first
    while (end < extents.length && extents[end]!.position < to) end++
    if (end > first) {
      const [head, tail] = [extents[first]!, extents[end - 1]!]
      if (head.position < from) added.unshift({ ...head, bytes: head.bytes.subarray(0, from - head.position) })
      if (endOf(tail) > to) added.push({ position: to, bytes: tail.bytes.subarray(to - tail.position) })
    }
    extents.splice(first, end - first, ...added)
  }

  #firstEndingAfter(position: number): number {
    let [low, high] = [0, this.#extents.length]
    while (low < high) {
      const middle = (low + high) >> 1
      if (endOf(this.#extents[middle]!) <= position) low = middle + 1
      else high = middle
    }
    return low
  }
}
