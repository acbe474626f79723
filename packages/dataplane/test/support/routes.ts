import { matcherOf, type Packet, type RoutedService, rankRoutes } from "../../src/plan/contract/match.ts";

export const createMatcher = <S extends RoutedService>(services: readonly S[]) => matcherOf(rankRoutes(services));

export const matchRoute = <S extends RoutedService>(services: readonly S[], packet: Packet) =>
  createMatcher(services)(packet)[0];
