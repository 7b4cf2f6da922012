/** Recognizes the rejections that Apache Kafka, and therefore this broker, tell apart only by their text. */
import type { ClientError } from "../connection/ClientError.ts"

/** Whether a broker rejected a change because the configs can be set only at startup. */
export const isStaticConfig = ({ reason }: ClientError): boolean =>
  reason._tag === "broker-error" && reason.detail?.includes("Cannot update these configs dynamically") === true
