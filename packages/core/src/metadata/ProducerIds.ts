/**
 * The starting point of a cluster's producer ids, which differs between clusters.
 *
 * A producer keeps its id while brokers come and go. If a broker is reset at the same address, as in tests, on laptops
 * and in containers without a volume, the old broker's producers keep writing to the new broker. If both clusters
 * counted from 0, two producers would share an id. One producer's records would be mistaken for the other's retries,
 * and be acknowledged but lost.
 *
 * By design, the starting point is not in the metadata image. The image counts from 0, and the starting point is added
 * when ids are handed out. Existing clusters therefore need no migration and never reuse their older ids.
 */
import { xxHash32 } from "../base/XxHash32.ts"

/** The number of ids that a cluster can issue before it could overlap another cluster's range. */
const IDS = 2 ** 20

/** Returns one of 2^31 starting points, derived from the cluster's random id. The largest id stays far below 2^53. */
export const firstProducerId = (clusterId: string): number => {
  const bytes = new TextEncoder().encode(clusterId)
  return (xxHash32(bytes, 0, bytes.length) >>> 1) * IDS
}
