/**
 * Decides whether a delayed job or a retry has ended with its topic, and so becomes a dead letter. In any doubt, it runs.
 *
 * A copy's owner names the id of its job topic, the id of the wait or retry topic that holds it, and the time. A mirror or
 * a restore of the cluster changes both ids, whereas a job topic that is created again changes only the first.
 */

export interface TopicIds {
  readonly jobs: string
  readonly holder: string
}

export interface Owner extends TopicIds {
  readonly atMs: number
}

/** What the brokers reported after the copy was read. */
export interface Observed extends TopicIds {
  /** The timestamp of the job topic's oldest record. It is Infinity without records, and -Infinity if it is unknown. */
  readonly oldestMs: number
}

/** Ids that collide in these characters only let a job run. */
export const shortId = (topicId: string): string => topicId.slice(0, 8)

export const ownerText = ({ jobs, holder, atMs }: Owner): string => `${jobs}.${holder}.${Math.ceil(atMs).toString(36)}`

export function parseOwner(text: string | undefined): Owner | undefined {
  const match = /^([\w-]{8})\.([\w-]{8})\.([\da-z]{1,10})$/.exec(text ?? "")
  return match === null ? undefined : { jobs: match[1]!, holder: match[2]!, atMs: Number.parseInt(match[3]!, 36) }
}

export const isReplaced = (owner: Owner, now: TopicIds): boolean =>
  owner.holder === now.holder && owner.jobs !== now.jobs

/** A topic with a record from before the copy is no new topic, but a restored one. */
export const hasEnded = (owner: Owner, now: Observed): boolean => isReplaced(owner, now) && now.oldestMs > owner.atMs
