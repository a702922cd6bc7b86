// Decides how often a test repeats its work.

/** Whether this run belongs to `npm run test:soak`. */
export const isSoak = process.env.COPPICE_SOAK === '1'

/**
 * Returns `few` in the three tiers, and `many` in a soak run.
 * @param {number} few
 * @param {number} many
 */
export function rounds(few, many) {
  return isSoak ? many : few
}
