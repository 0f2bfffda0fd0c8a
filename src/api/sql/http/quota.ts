/** The headers `x-ms-resource-quota` and `x-ms-resource-usage` of scripts. */
import { SCRIPTS_MAX, type ScriptResourceKind } from '../../../resource/index.ts';

const SCRIPT_NAMES = {
  userDefinedFunction: 'functions',
  storedProcedure: 'storedProcedures',
  trigger: 'triggers',
};

export function scriptQuotaHeaders(kind: ScriptResourceKind, count: number): string[] {
  const name = SCRIPT_NAMES[kind];
  return ['x-ms-resource-quota', `${name}=${SCRIPTS_MAX[kind]};`, 'x-ms-resource-usage', `${name}=${count};`];
}
