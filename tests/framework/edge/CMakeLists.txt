lockstep_test(edge_test
  SOURCES grpc_overload_test.cc grpc_types_test.cc http_registry_test.cc memory_budget_test.cc metrics_test.cc grpc_server_session_test.cc grpc_client_session_test.cc grpc_test.cc
    stream_places_test.cc
  DEPS lockstep_edge lockstep_metrics)

lockstep_test(edge_sim_test
  SOURCES grpc_sim_test.cc
  DEPS lockstep_edge lockstep_sim_interpose)

lockstep_test(tls_test
  SOURCES signature_test.cc tls_test.cc tls_verify_test.cc
  DEPS lockstep_edge)

lockstep_test(http_test
  SOURCES http_test.cc proxy_test.cc retry_policy_test.cc shared_port_test.cc web_socket_test.cc
  DEPS lockstep_edge)
