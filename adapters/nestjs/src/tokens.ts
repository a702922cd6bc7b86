// Under which name the store is injected.
import { Inject } from '@nestjs/common'

/** The provider that is the `Db` of @coppice/vkv. */
export const COPPICE: unique symbol = Symbol.for('coppice')

/** `constructor(@InjectCoppice() private readonly db: Db)` */
export function InjectCoppice(): PropertyDecorator & ParameterDecorator {
  return Inject(COPPICE)
}
