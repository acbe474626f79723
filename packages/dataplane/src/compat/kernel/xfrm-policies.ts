/**
 * Removes the XFRM policies with which release 0.2 blocked forwarded packets (linux/xfrm.h). `ip xfrm` cannot select them: it
 * omits a mark whose value is 0.
 */
import {
  attribute,
  attributesFrom,
  changeByNetlink,
  NLM_F_DUMP,
  NLM_F_REQUEST,
  requestNetlink,
} from "../../base/linux/netlink/netlink.ts";

const NETLINK_XFRM = 6;
const XFRM_MSG_DELPOLICY = 0x14;
const XFRM_MSG_GETPOLICY = 0x15;
/** The offsets in struct xfrm_userpolicy_info, which begins with the selector. */
const POLICY = {
  protocol: 44,
  link: 48,
  selectorEnd: 56,
  priority: 152,
  direction: 160,
  action: 161,
  end: 168,
} as const;
const XFRM_POLICY_FWD = 2;
const XFRM_POLICY_BLOCK = 1;
const XFRMA_TMPL = 5;
const XFRMA_MARK = 21;

const PRIORITIES = [97, 98];
/** `mark 0 mask 0xffffffff`: the policies applied only to packets that the nftables table had not marked. */
const UNMARKED = Buffer.from([0, 0, 0, 0, 255, 255, 255, 255]);

/** Leaves all other policies alone. Does nothing on a kernel without XFRM. @throws Error if the kernel refuses a deletion. */
export function removeFormerPolicies(): void {
  const policies = requestNetlink(NETLINK_XFRM, XFRM_MSG_GETPOLICY, NLM_F_REQUEST | NLM_F_DUMP, Buffer.alloc(0)) ?? [];
  for (const { body } of policies.filter(({ body }) => isFormerPolicy(body))) {
    // struct xfrm_userpolicy_id: the selector, an index of 0, and the direction.
    const id = [body.subarray(0, POLICY.selectorEnd), Buffer.from([0, 0, 0, 0, XFRM_POLICY_FWD, 0, 0, 0])];
    const request = Buffer.concat([...id, attribute(XFRMA_MARK, UNMARKED)]);
    changeByNetlink(NETLINK_XFRM, XFRM_MSG_DELPOLICY, 0, request, "the removal of an XFRM policy of Arctic 0.2");
  }
}

function isFormerPolicy(policy: Buffer): boolean {
  const attributes = attributesFrom(policy.subarray(POLICY.end));
  return (
    attributes.some(({ type, value }) => type === XFRMA_MARK && value.equals(UNMARKED)) &&
    attributes.every(({ type }) => type !== XFRMA_TMPL) &&
    PRIORITIES.includes(policy.readUInt32LE(POLICY.priority)) &&
    policy[POLICY.direction] === XFRM_POLICY_FWD &&
    policy[POLICY.action] === XFRM_POLICY_BLOCK &&
    policy[POLICY.protocol] === 0 &&
    policy.readUInt32LE(POLICY.link) === 0
  );
}
