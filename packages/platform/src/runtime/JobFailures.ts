/**
 * Tells a test kit in the same thread about each failure of a worker's handler or hook. The queue and the kit are bundled
 * apart, so they share only the channel's name.
 */
import { type Channel, channel } from "node:diagnostics_channel"

export interface JobFailure {
  /** The worker's member of its share group, by which a kit knows its own workers. */
  readonly memberId: string | undefined
  /** "handler", or the name of a hook. */
  readonly source: string
  readonly job: { readonly id: string; readonly attempt: number } | undefined
  readonly reason: string
  readonly trace: string
}

export const jobFailures: Channel = channel("chronik-effect:queue:failure")
