import java.util.function.Function;

public class Whisper implements Function<String, String> {
    @Override
    public String apply(String text) {
        return text.toLowerCase();
    }
}
