/**
 * Election types of ElectLeaders that Kafka does not have. They carry `cluster reset-partition`, which therefore needs the same
 * permission as an unclean election. A result without an error has the description of the loss as its message.
 */
export const ResetElection = { PLAN: 100, EXECUTE: 101 } as const
