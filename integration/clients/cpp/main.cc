// Runs the checks side by side, then those that kill a broker: checks [PREFIX]
#include <future>
#include <iostream>
#include <thread>

#include "case.h"

static std::string verdict(const Checks::value_type& check) {
    try {
        Case t(check.first);
        check.second(t);
        return "PASS " + check.first;
    } catch (const Skip& why) {
        return "SKIP " + check.first + ": " + why.what();
    } catch (const std::exception& why) {
        return "FAIL " + check.first + ": " + why.what();
    }
}

static bool runAll(const Checks& checks) {
    std::vector<std::future<std::string>> verdicts;
    for (auto& check : checks) {
        std::packaged_task<std::string()> task([check] { return verdict(check); });
        verdicts.push_back(task.get_future());
        std::thread(std::move(task)).detach();
    }
    auto deadline = std::chrono::steady_clock::now() + std::chrono::minutes(3);
    bool passed = true;
    for (size_t i = 0; i < checks.size(); i++) {
        bool ended = verdicts[i].wait_until(deadline) == std::future_status::ready;
        std::string line = ended ? verdicts[i].get() : "FAIL " + checks[i].first + ": no end after 3 minutes";
        std::cout << line << std::endl;
        passed &= line.find("FAIL") != 0;
    }
    return passed;
}

int main(int argc, char** argv) {
    Checks first, last;
    for (auto& checks : {messagingChecks(), schemaChecks()}) {
        for (auto& check : checks) {
            if (argc > 1 && check.first.find(argv[1]) != 0) continue;
            (check.first.find("reconnect/") == 0 ? last : first).push_back(check);
        }
    }
    bool passed = runAll(first);
    passed &= runAll(last);
    std::_Exit(passed ? 0 : 1);  // a hanging check may still use static objects
}
