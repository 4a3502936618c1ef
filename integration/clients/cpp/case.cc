#include "case.h"

#include <curl/curl.h>
#include <pulsar/FileLoggerFactory.h>

#include <algorithm>
#include <thread>

using namespace pulsar;

static std::string topicOf(std::string name) {
    std::string space = env("NAMESPACE") + (name.find("deduplication/") == 0 ? "-dedup" : "");
    std::replace(name.begin(), name.end(), '/', '-');
    return "persistent://" + space + "/" + name;
}

Case::Case(const std::string& name)
    : topic(topicOf(name)),
      client(env(name.find("http-lookup/") == 0 ? "PULSAR_HTTP_URL" : "PULSAR_URL"),
             ClientConfiguration().setPartititionsUpdateInterval(1).setLogger(
                 new FileLoggerFactory(Logger::LEVEL_WARN, env("TMPDIR") + "/client.log"))) {}

Producer Case::producer(const ProducerConfiguration& conf, const std::string& suffix) {
    Producer producer;
    Result result = client.createProducer(topic + suffix, conf, producer);
    if (result != ResultOk) throw std::runtime_error(std::string("createProducer: ") + strResult(result));
    return producer;
}

Consumer Case::consumer(ConsumerConfiguration conf, const std::string& subscription) {
    conf = conf.clone();  // copies share their state
    conf.setSubscriptionInitialPosition(InitialPositionEarliest);
    conf.setNegativeAckRedeliveryDelayMs(100);
    conf.setBrokerConsumerStatsCacheTimeInMs(0);
    Consumer consumer;
    Result result = client.subscribe(topic, subscription, conf, consumer);
    if (result != ResultOk) throw std::runtime_error(std::string("subscribe: ") + strResult(result));
    return consumer;
}

Result Case::tryProducer(const ProducerConfiguration& conf) {
    Producer producer;
    return client.createProducer(topic, conf, producer);
}

void Case::admin(const char* method, const std::string& verb, const std::string& body) {
    http(method, env("PULSAR_HTTP_URL") + "/admin/v2/persistent/" + topic.substr(topic.find("//") + 2) + "/" + verb, body);
}

std::string env(const char* name) {
    const char* value = getenv(name);
    return value ? value : "";
}

static size_t discard(char*, size_t, size_t count, void*) { return count; }

void http(const char* method, const std::string& url, const std::string& body) {
    char error[CURL_ERROR_SIZE] = "";
    CURL* curl = curl_easy_init();
    curl_slist* headers = curl_slist_append(nullptr, "Content-Type: application/json");
    curl_easy_setopt(curl, CURLOPT_URL, url.c_str());
    curl_easy_setopt(curl, CURLOPT_CUSTOMREQUEST, method);
    curl_easy_setopt(curl, CURLOPT_POSTFIELDS, body.c_str());
    curl_easy_setopt(curl, CURLOPT_HTTPHEADER, headers);
    curl_easy_setopt(curl, CURLOPT_FOLLOWLOCATION, 1L);
    curl_easy_setopt(curl, CURLOPT_FAILONERROR, 1L);
    curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, discard);
    curl_easy_setopt(curl, CURLOPT_ERRORBUFFER, error);
    CURLcode code = curl_easy_perform(curl);
    curl_easy_cleanup(curl);
    curl_slist_free_all(headers);
    if (code != CURLE_OK) throw std::runtime_error(method + (" " + url) + ": " + error);
}

void eventually(const std::string& what, const std::function<bool()>& holds) {
    for (int waited = 0; !holds(); waited += 100) {
        if (waited > waitMs) throw std::runtime_error("timed out waiting for " + what);
        std::this_thread::sleep_for(std::chrono::milliseconds(100));
    }
}

void send(Producer producer, const Strings& contents, int line) {
    for (auto& content : contents) ok(producer.send(MessageBuilder().setContent(content).build()), line);
}

Message receive(Consumer consumer, int line) {
    Message message;
    ok(consumer.receive(message, waitMs), line);
    return message;
}

std::vector<Message> expect(Consumer consumer, const Strings& contents, int line) {
    std::vector<Message> messages;
    for (auto& content : contents) {
        messages.push_back(receive(consumer, line));
        same(messages.back().getDataAsString(), content, line);
    }
    return messages;
}
