/** The types of a test cluster. */

