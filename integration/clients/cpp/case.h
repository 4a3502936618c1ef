// What a check works with: a client and a topic of its own, and assertions.
#pragma once

#include <pulsar/Client.h>

#include <functional>
#include <sstream>
#include <stdexcept>
#include <string>
#include <vector>

constexpr int waitMs = 40'000;
using Strings = std::vector<std::string>;

struct Skip : std::runtime_error {
    using runtime_error::runtime_error;
};

struct Case {
    explicit Case(const std::string& name);
    ~Case() { client.close(); }

    pulsar::Producer producer(const pulsar::ProducerConfiguration& conf = {}, const std::string& suffix = "");
    pulsar::Consumer consumer(pulsar::ConsumerConfiguration conf = {}, const std::string& subscription = "s");
    pulsar::Result tryProducer(const pulsar::ProducerConfiguration& conf = {});
    void admin(const char* method, const std::string& verb, const std::string& body = "");

    std::string topic;
    pulsar::Client client;
};

using Checks = std::vector<std::pair<std::string, std::function<void(Case&)>>>;
Checks messagingChecks();
Checks schemaChecks();

template <class Got, class Want>
void same(const Got& got, const Want& want, int line = __builtin_LINE()) {
    if (got == want) return;
    std::ostringstream why;
    why << "line " << line << ": got " << got << ", want " << want;
    throw std::runtime_error(why.str().substr(0, 300));
}

inline void ok(pulsar::Result result, int line = __builtin_LINE()) { same(result, pulsar::ResultOk, line); }

std::string env(const char* name);
void http(const char* method, const std::string& url, const std::string& body = "");
void eventually(const std::string& what, const std::function<bool()>& holds);
void send(pulsar::Producer producer, const Strings& contents, int line = __builtin_LINE());
pulsar::Message receive(pulsar::Consumer consumer, int line = __builtin_LINE());
std::vector<pulsar::Message> expect(pulsar::Consumer consumer, const Strings& contents, int line = __builtin_LINE());
