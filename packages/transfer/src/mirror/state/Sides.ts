/** Tells which of the mirror's two clusters an error comes from. */
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"

export type Side = "source" | "target"

const LABELS: Readonly<Record<Side, string>> = { source: "Source cluster", target: "Target cluster" }

export const sideOf = ({ cluster }: ClientError): Side | undefined =>
  cluster === "source" || cluster === "target" ? cluster : undefined

/** Names the cluster in the error and in its message, unless the error already has a cluster. */
export const onSide = (side: Side, error: ClientError): ClientError =>
  error.cluster === undefined ? error.with({ cluster: side, message: `${LABELS[side]}: ${error.message}` }) : error
