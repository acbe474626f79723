/** The range of NFLOG groups that Arctic may bind. Other programs also use such groups. */
export const PACKET_LOG_GROUPS = { first: 9700, count: 100 } as const;
