import java.util.function.Function;

public class Shout implements Function<String, String> {
    @Override
    public String apply(String text) {
        return text.toUpperCase();
    }
}
