find_package(Boost 1.81 REQUIRED)
find_package(OpenSSL REQUIRED)
find_package(ZLIB REQUIRED)
find_library(NGHTTP2_LIBRARY nghttp2 REQUIRED)

lockstep_library(edge
  SOURCES accept_loop.cc connection_limit.cc digest.cc grpc_budget.cc grpc_client.cc grpc_client_session.cc grpc_connection.cc
    grpc_health.cc grpc_message.cc grpc_metrics.cc grpc_server.cc grpc_server_session.cc grpc_service.cc grpc_types.cc
    gzip.cc http2.cc http2_session.cc http_client.cc http_message.cc http_registry.cc http_server.cc http_types.cc
    memory_budget.cc shared_port.cc signature.cc stream_places.cc tls_context.cc tls_issuer.cc tls_network.cc tls_revocation.cc tls_stream.cc
    tls_verify.cc web_socket.cc web_socket_session.cc
  HEADERS response_overflow.h
    accept_loop.h connection_limit.h digest.h grpc_budget.h grpc_client.h grpc_client_session.h grpc_connection.h grpc_counts.h
    grpc_health.h grpc_message.h grpc_method.h grpc_metrics.h grpc_server.h grpc_server_session.h grpc_service.h grpc_types.h
    gzip.h hex_digit.h http2.h http2_session.h http_client.h http_message.h http_registry.h http_server.h http_types.h memory_budget.h
    mutants.h shared_port.h signature.h stream_places.h tls_context.h tls_handles.h tls_issuer.h tls_network.h tls_revocation.h tls_stream.h
    tls_verify.h web_socket.h web_socket_session.h
  DEPS lockstep_base lockstep_fiber lockstep_runtime lockstep_metrics
  LIBS absl::cleanup absl::function_ref absl::status absl::statusor absl::strings absl::span Boost::headers ${NGHTTP2_LIBRARY} OpenSSL::SSL ZLIB::ZLIB)

# By itself, so that whoever counts need not link the protocols.
lockstep_library(metrics
  SOURCES metric_registry.cc metric_text.cc
  HEADERS metric_registry.h metric_text.h
  DEPS lockstep_base lockstep_fiber
  LIBS absl::span)
