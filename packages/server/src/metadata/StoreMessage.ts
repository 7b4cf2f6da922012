/** The messages in the mailbox of the metadata store's actor. */
import type { Command } from "@chronik-effect/core/metadata/Command.ts"
import type { CommandResult } from "@chronik-effect/core/metadata/MetadataImage.ts"
import type { MembershipChange } from "@chronik-effect/core/raft/Raft.ts"
import type { Deferred, Tracer } from "effect"
import type { MetadataChange } from "../observe/MetadataHistory.ts"
import type { PeerEvents } from "../peer/PeerSwitch.ts"
import type { LogOutput } from "./LogOutlet.ts"
import type { MetadataError } from "./MetadataState.ts"

export type Reply = Deferred.Deferred<CommandResult, MetadataError>

export type LeaderChanged = Extract<LogOutput, { readonly _tag: "LeaderChanged" }>

export interface Request {
  readonly command: Command
  readonly parent: Tracer.AnySpan | undefined
  readonly change?: MetadataChange | undefined
  readonly reply: Reply
}

export type StoreMessage =
  /** Appends a command to this node's log. */
  | ({ readonly _tag: "Propose" } & Request)
  /** The caller of a `Propose` has stopped waiting. */
  | { readonly _tag: "Withdraw"; readonly reply: Reply }
  /** Sends a command to the leader, whichever node that is. */
  | ({ readonly _tag: "Write"; readonly timeoutMs: number; readonly expiresMs: number } & Request)
  | { readonly _tag: "ChangeMembership"; readonly change: MembershipChange; readonly reply: Reply }
  | { readonly _tag: "Read"; readonly expiresMs: number; readonly reply: Deferred.Deferred<boolean> }
  | { readonly _tag: "SendReads" }
  | { readonly _tag: "Tick" }
  /** The state has new committed entries. */
  | { readonly _tag: "Apply" }
  | PeerEvents["forward"]
  | Exclude<LogOutput, { readonly _tag: "Committed" | "Restored" | "Failed" }>
