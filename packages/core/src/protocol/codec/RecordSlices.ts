/**
 * A `records` field that consists of several buffers, so that the encoder does not have to concatenate them.
 *
 * The read path finds the batches for a response in different places, but on the wire they are contiguous. Decoders
 * never create this type, because received data is already contiguous.
 */
export class RecordSlices {
  readonly slices: ReadonlyArray<Uint8Array>
  /** The total size of all slices, in bytes. */
  readonly length: number

  constructor(slices: ReadonlyArray<Uint8Array>) {
    let length = 0
    for (const slice of slices) length += slice.length
    this.slices = slices
    this.length = length
  }
}
