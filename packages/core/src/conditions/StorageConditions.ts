/** The lasting conditions of a node's storage. */
import type { Rows } from "./Row.ts"

export type StorageReason = never

export const STORAGE_CONDITIONS: Rows<StorageReason> = {}
