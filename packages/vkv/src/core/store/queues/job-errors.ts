// The stored error of a job, and the space that it may take (PROTOCOL 9, rule Q12).
import { sameBytes } from '@coppice/protocol'
import { ascii } from '../../wire/etcd/reserved-keys.ts'

/** The overhead that each job counts towards a quota covers an error of this size. */
export const FREE_ERROR_BYTES = 64

/** Stands for WORKER_ENDED from vkv/14 on, so that the end of a worker needs no space. No UTF-8 text contains this byte. */
export const LOSS_MARK = Uint8Array.of(0xff)
/** The same, once a later attempt has started, whose worker has logged the loss. */
const TOLD_LOSS_MARK = Uint8Array.of(0xfe)
export const WORKER_ENDED = ascii('the worker ended or fell silent while it ran the job')
const LEFT_OUT = ascii("the store had no room for the error; see the worker's log")

export const isUntoldLoss = (error: Uint8Array): boolean => sameBytes(error, LOSS_MARK)
export const asTold = (error: Uint8Array): Uint8Array => (isUntoldLoss(error) ? TOLD_LOSS_MARK : error)

/** The bytes that an error adds to the use of a quota. */
export const countedErrorBytes = (error: Uint8Array): number => Math.max(0, error.length - FREE_ERROR_BYTES)

/** Returns the text that users see. */
export function shownError(error: Uint8Array, hasFailed: boolean): Uint8Array {
  if (sameBytes(asTold(error), TOLD_LOSS_MARK)) return WORKER_ENDED
  return hasFailed && error.length === 0 ? LEFT_OUT : error
}
