// The injection token of the connection.
import { Inject } from '@nestjs/common'

/** The injection token of the `Db`. */
export const COPPICE: unique symbol = Symbol.for('coppice')

/** Injects the `Db`: `constructor(@InjectCoppice() private readonly db: Db)` */
export function InjectCoppice(): PropertyDecorator & ParameterDecorator {
  return Inject(COPPICE)
}
