/** A ShareFetch or ShareAcknowledge request and its result, as the leader's state machine sees them. */
import { ErrorCode } from "../model/ErrorCode.ts"
import type { AcknowledgementBatch } from "./Acknowledgements.ts"
import type { DeliveredRange } from "./DeliveryState.ts"
import type { SharePartitionId } from "./StateCommands.ts"

export const OPEN_EPOCH = 0
export const CLOSE_EPOCH = -1

export interface FetchOptions {
  readonly maxWaitMs: number
  readonly minBytes: number
  readonly maxBytes: number
  readonly maxRecords: number
  /** The size at which an acquired range ends with the next batch. */
  readonly batchSize: number
  /** Whether `maxRecords` also applies within a batch. */
  readonly isRecordLimit: boolean
  readonly forgotten: ReadonlyArray<SharePartitionId>
}

export interface ShareRequest {
  readonly memberId: string
  readonly epoch: number
  readonly connection: { readonly isOpen: boolean }
  readonly isRenewal: boolean
  readonly partitions: ReadonlyArray<SharePartitionId & { readonly batches: ReadonlyArray<AcknowledgementBatch> }>
  /** Undefined for ShareAcknowledge. */
  readonly fetch: FetchOptions | undefined
  readonly mayRead: (topicId: string) => boolean
  /** Called when the fetch stops waiting for records. */
  readonly pollEnded?: () => void
}

export interface ShareError {
  readonly errorCode: ErrorCode
  readonly message?: string
}

/** A coordinator that the cluster lists as running, but to which the partition's leader has lost its connection. */
export interface CoordinatorOutage {
  readonly leader: number
  readonly coordinator: number
}

/** Java's share consumer throws on a coordinator's error codes, but retries this one. */
export const STOPPED: ErrorCode = ErrorCode.REPLICA_NOT_AVAILABLE

export const stoppedBy = ({ leader, coordinator }: CoordinatorOutage): ShareError => ({
  errorCode: STOPPED,
  message: `The partition's leader, node ${leader}, cannot reach the group's coordinator, node ${coordinator}. The partition delivers no records to the group until it can. Check the network between the two nodes.`
})

export interface PartitionResult extends SharePartitionId {
  fetchError: ShareError | undefined
  acknowledgeError: ShareError | undefined
  /** Batches, which the result owns. */
  records: ReadonlyArray<Uint8Array>
  acquired: ReadonlyArray<DeliveredRange>
}

export interface ShareResult {
  readonly error: ShareError | undefined
  readonly lockDurationMs: number
  readonly partitions: ReadonlyArray<PartitionResult>
}

export const failedResult = (error: ShareError): ShareResult => ({ error, lockDurationMs: 0, partitions: [] })

export const keyOf = ({ topicId, partition }: SharePartitionId): string => `${topicId}:${partition}`
