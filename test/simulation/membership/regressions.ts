import type { History } from "./history.ts";

/**
 * Regression histories that failed to converge, by topic. `--verbose` shrinks a failing history and prints it in this
 * form.
 */
export const REGRESSIONS: Readonly<Record<string, History>> = {
  "a peer that left one cluster and is a stranger in the next": {
    seed: 109,
    hosts: 4,
    hostile: 0,
    steps: [
      { act: "add", numbers: [41369, 23136, 40992, 63870], pauseMs: 1 },
      { act: "part", numbers: [47963, 59290, 92, 35722], pauseMs: 3128 },
      { act: "leave", numbers: [18004, 56995, 25498, 23282], pauseMs: 102 },
      { act: "restart", numbers: [3305, 54205, 63745, 46462], pauseMs: 9898 },
      { act: "add", numbers: [48327, 59351, 16884, 28421], pauseMs: 1 },
    ],
  },
  "a client that the license ended together with its own record": {
    seed: 257,
    hosts: 7,
    hostile: 0,
    steps: [
      { act: "add", numbers: [17590, 17281, 38302, 33709], pauseMs: 53 },
      { act: "revokeClient", numbers: [13577, 41633, 49673, 38792], pauseMs: 2791 },
      { act: "add", numbers: [45957, 20770, 33034, 7254], pauseMs: 1631 },
      { act: "addEachOther", numbers: [61291, 1918, 51882, 5698], pauseMs: 1 },
      { act: "add", numbers: [31919, 40412, 42592, 36209], pauseMs: 1 },
      { act: "heal", numbers: [12620, 28992, 43006, 12796], pauseMs: 4281 },
      { act: "renewLicense", numbers: [15807, 54846, 22086, 53680], pauseMs: 1 },
      { act: "rotateAtTwo", numbers: [5997, 23286, 32430, 56403], pauseMs: 1 },
    ],
  },
  "two sides of a partition that revoked each other": {
    seed: 153,
    hosts: 4,
    hostile: 0,
    steps: [
      { act: "add", numbers: [29459, 61321, 7918, 10232], pauseMs: 2007 },
      { act: "part", numbers: [22664, 6116, 36264, 8192], pauseMs: 1 },
      { act: "revokePeer", numbers: [45791, 5075, 34820, 30127], pauseMs: 1 },
      { act: "revokePeer", numbers: [24890, 17979, 3153, 21967], pauseMs: 1 },
    ],
  },
  "a peer that is added while it adds another one": {
    seed: 453,
    hosts: 7,
    hostile: 0,
    steps: [
      { act: "addAtTwo", numbers: [8094, 47736, 33461, 25989], pauseMs: 1 },
      { act: "writeService", numbers: [13014, 30752, 17630, 59487], pauseMs: 1 },
      { act: "add", numbers: [38681, 28716, 60807, 40467], pauseMs: 20 },
      { act: "addAtTwo", numbers: [60076, 56652, 13439, 43723], pauseMs: 1 },
    ],
  },
  "a peer that is revoked while it adds others": {
    seed: 174,
    hosts: 7,
    hostile: 0,
    steps: [
      { act: "addAll", numbers: [0, 0, 0, 0], pauseMs: 1 },
      { act: "renewLicense", numbers: [8855, 38038, 5975, 5573], pauseMs: 1 },
    ],
  },
  "a newcomer that the license's operator admitted": {
    seed: 3433,
    hosts: 4,
    hostile: 0,
    steps: [
      { act: "renewLicense", numbers: [19112, 37891, 23332, 55280], pauseMs: 1 },
      { act: "add", numbers: [17272, 29342, 36554, 25254], pauseMs: 869 },
      { act: "part", numbers: [2300, 33351, 23304, 22310], pauseMs: 1 },
      { act: "add", numbers: [42353, 50262, 41795, 43272], pauseMs: 5320 },
      { act: "addAtTwo", numbers: [18318, 12106, 8815, 41500], pauseMs: 1 },
    ],
  },
  "a peer whose admission was undone while it was away": {
    seed: 5228,
    hosts: 4,
    hostile: 0,
    steps: [
      { act: "addAll", numbers: [0, 0, 0, 0], pauseMs: 1 },
      { act: "restart", numbers: [47184, 40508, 10331, 42663], pauseMs: 1810 },
      { act: "renewLicense", numbers: [29101, 59253, 13440, 44556], pauseMs: 1 },
      { act: "createClient", numbers: [41321, 1031, 49800, 39433], pauseMs: 1 },
      { act: "addEachOther", numbers: [26145, 1931, 60530, 39270], pauseMs: 95 },
      { act: "addEachOther", numbers: [4722, 6404, 50848, 11186], pauseMs: 3100 },
      { act: "part", numbers: [10101, 48297, 64964, 8622], pauseMs: 1 },
      { act: "revokeClient", numbers: [14985, 29624, 60536, 41872], pauseMs: 1 },
    ],
  },
};
