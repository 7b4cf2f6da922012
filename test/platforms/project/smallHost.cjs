/* Preloaded to report so little memory that the broker collects garbage itself. */
process.constrainedMemory = () => 256 * 1024 * 1024
