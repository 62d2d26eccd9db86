// Public keys of each kind, each with a token that Python's `cryptography` has signed. The claims
// are {"iss":"i","aud":"a","exp":9000000000}. The private keys were discarded.
#ifndef LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_MODELS_SIGNED_TOKENS_H_
#define LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_MODELS_SIGNED_TOKENS_H_

namespace lockstep::mixed {

struct SignedToken final {
  const char* algorithm;
  const char* jwk;
  const char* token;
};

// The key "short" has only 1024 bits, and the P-256 key has no id.
inline constexpr SignedToken kSignedTokens[] = {
    {"RS256",
     R"({"kty":"RSA","n":"lJjLJm24jWlDypWsvUzmzno8gtMwLezeJzd2aPQUL_InMcHxQJqIEddqSmkiF4UVrHvV)"
     R"(wr0t-1ycVY5xGOMUnQG96GeeOGU-1KCzHiNRuLFYyPwC-MF6pOxSSREm_FNc97gPB6IZSZyv7VpYK1WUr0YRwV)"
     R"(UMY7E3ygAWsipO2roP7eaP9GgtdvEDAv6gllGXCzDU9RPuca8nY2FOsR2r9zwC2HPVg66EwXMLH-KcSIFSvn71)"
     R"(2GawQVRmIReQzp6R32MujtAxaw9Ramp4cVj0rF6PdqBgIN8RXj6RjaIpi7q1dFwTc7PpWIJM9jjx5dlAV2d37-)"
     R"(uJGrARyLDYOg-RQQ","e":"AQAB","kid":"rsa"})",
     R"(eyJhbGciOiJSUzI1NiIsImtpZCI6InJzYSJ9.eyJpc3MiOiJpIiwiYXVkIjoiYSIsImV4cCI6OTAwMDAwMDAwM)"
     R"(H0.BUEm3tpv0dyQT_P8eskwN-hMh6EJGPYAaB6dhiCaAMCQnM4HZvQuqMxsjj2rof--X41pPEErogCfO_H4Yjy)"
     R"(IhestfHGfF6xaVvOzfoJ6oDNtX5d_xtArssX3zo-ZfKMbua_S5HlV7bgdr56YigGhtkbbpIBOX1zbwozgF1L68)"
     R"(D4iItf1323GuDmfgy5-GBusC3WldWnKQqahYe2X8-1eiD-UU_iw_3vDhsVLHigtlymQ0s7o4Eil1ZQ6XEihZL5)"
     R"(6Dzy_MyfBPhoIDFd6Psce-Pt98CQPQm_9B0RYWV30vMR-Dy0wy4OwagGEoLgK69AbKyD3Cd3v5UKdD8VAdB-vO)"
     R"(g)"},
    {"RS256",
     R"({"kty":"RSA","n":"rc8oIY_0mIFkX82ZepvuGoAZA9WjhPTx20k3UzcKpfgQXeWVTytgGoh6J1f3zlkS7Xxx)"
     R"(tWtCcRSMz13M6v5mklqj4ysvxPFik9cixPH0SkO8q89i1SAcBcoABB4-monkMnrd1MMWSPacmM6ErZdeMiIuCp)"
     R"(AxfmMFZRyOkctJpQ0","e":"AQAB","kid":"short"})",
     R"(eyJhbGciOiJSUzI1NiIsImtpZCI6InNob3J0In0.eyJpc3MiOiJpIiwiYXVkIjoiYSIsImV4cCI6OTAwMDAwMD)"
     R"(AwMH0.UINwd3jLw3oeHj07KQP9r_HQ3orI9Sa8HjaZqXdVoas8qQQjMUI1nlWKyMmInAq08s8HT5fMEpwlfx7V)"
     R"(S2kKD-ONhFtjB0FGswLSFvp7L1u0srg5p0elj7nrgeOUSqbAy1U7wYWRp7kz3lNlUDBseSOMOgu7XpmrJdXVUR)"
     R"(le_M0)"},
    {"ES256",
     R"({"kty":"EC","crv":"P-256","x":"jUIB7h7XVUMZzPbxNJN340z-vBOS8v1yKCnGXDBd2uE","y":"B81ye)"
     R"(3vhxZCq7pHEDoLYvCyWNKwMiga3DwLAbaJ3ilw"})",
     R"(eyJhbGciOiJFUzI1NiJ9.eyJpc3MiOiJpIiwiYXVkIjoiYSIsImV4cCI6OTAwMDAwMDAwMH0.rTMiOwToK6zcu)"
     R"(Lo7iegalvSH9JHsuGRVyLnaXqtXT7x6CPV-fO1g0OGctfGGBnso-I8poyFTOmNJxA11qtJQWQ)"},
    {"ES384",
     R"({"kty":"EC","crv":"P-384","x":"f-ratVImFGGV0HOZAWA1qmOK1a5y-deczUhGAQftWd3eXskaQtc8Dxu)"
     R"(GFcwVOEnp","y":"YEKRnkU50DxMYwXeyPEjsPQEg-P5JQ8YaCDCZmK7rrFXGb-RxNdufhdzNmqrJvYd","kid)"
     R"(":"p384"})",
     R"(eyJhbGciOiJFUzM4NCIsImtpZCI6InAzODQifQ.eyJpc3MiOiJpIiwiYXVkIjoiYSIsImV4cCI6OTAwMDAwMDA)"
     R"(wMH0.EChlf3yV6aDKfW_zkm1rbyKZMc1vfP3AlHdJC-vFN5_HOdE_Cbn6VVRuYDVzB5oGuqkn6NodY8zAt7r0T)"
     R"(mT-RILvOKQaUuiP3ShxdKYbTnqBS3iRa4G1q7g46xj-eUdT)"},
    {"ES512",
     R"({"kty":"EC","crv":"P-521","x":"ABBgT-R9Cl7vVqACdBOoszJ_Q2tkG6KGvQXwykBmuDh0efoBRZUErLQ)"
     R"(LHP1zs6-UN19Legjzn2Wf3wCRTdpN0Jkv","y":"AUvvk1oePd8MXzfgs7-uAVghjqehmlJl49meAvJDJsotp3)"
     R"(9peoVaTuLSJAcROB9sfDHIvgNO9ZLGL168tSEbJ-os","kid":"p521"})",
     R"(eyJhbGciOiJFUzUxMiIsImtpZCI6InA1MjEifQ.eyJpc3MiOiJpIiwiYXVkIjoiYSIsImV4cCI6OTAwMDAwMDA)"
     R"(wMH0.AY5OrExaIh5TdStLa3tYD8mZ2xYyGJ0Ui2069aXBFkdEAo5fUJD1IcdQwJqok3lx6CDcPvCxvPX50Enmi)"
     R"(wY4lbEOAMwmfI108Pb6tpZut7MYEOBpTFFhnGoV6em3FhNoZX1g05bwxpQZXqB9-IG_YZe56GL3UwRm_69LMkZ)"
     R"(xHXLtTy9j)"},
    {"EdDSA",
     R"({"kty":"OKP","crv":"Ed25519","x":"p-lNTpGgcxSW5uE8PQN1D_YR6b_6EKni_NMiWc4cpl8","kid":")"
     R"(ed"})",
     R"(eyJhbGciOiJFZERTQSIsImtpZCI6ImVkIn0.eyJpc3MiOiJpIiwiYXVkIjoiYSIsImV4cCI6OTAwMDAwMDAwMH)"
     R"(0.A8eFy3tHpS3auDL41DjDd6RJZLTqEolNrhHyr6fMJaLwqQFsVwBmO0M8ULMtoJunEX1h8Doy_JuyoIP2G2py)"
     R"(BA)"}};

}  // namespace lockstep::mixed

#endif  // LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_MODELS_SIGNED_TOKENS_H_
